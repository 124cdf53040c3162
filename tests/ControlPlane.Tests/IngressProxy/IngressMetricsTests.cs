using System.Text;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Telemetry;
using ControlPlane.IngressProxy.Traffic;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.IngressProxy;

public sealed class IngressMetricsTests
{
    [Fact]
    public async Task A_Service_has_series_while_it_has_requests()
    {
        var time = new FakeTimeProvider();
        var meter = new TrafficMeter(time);
        meter.Record("uid", 200, TimeSpan.FromMilliseconds(1));
        meter.Record("uid", 502, null);
        meter.Record("deleted", 200, null);
        var lease = TrafficMeterTests.LeaseOf(meter.Report());
        var service = new Service { Metadata = new() { Namespace = "ns", Name = "shop", Uid = "uid" } };
        using var page = new MetricsPage();
        page.AddIngress(() => [lease], () => [service], time);

        const string Labels = "{namespace=\"ns\",service=\"shop\"}";
        string[] expected =
        [
            $"latency_median_seconds{Labels} 0.001", $"latency_p95_seconds{Labels} 0.001",
            $"recent_abandoned_requests{Labels} 0", $"recent_errors{Labels} 1", $"recent_requests{Labels} 2",
        ];
        Assert.Equal(expected, await ScrapeAsync(page));
        time.Advance(2 * ServiceTraffic.Window);
        Assert.Empty(await ScrapeAsync(page));
    }

    private static async Task<IEnumerable<string>> ScrapeAsync(MetricsPage page)
    {
        const string Prefix = "controlplane_ingress_";
        using var body = new MemoryStream();
        await page.ServeAsync(new DefaultHttpContext { Response = { Body = body } });
        return Encoding.UTF8.GetString(body.ToArray()).Split('\n')
            .Where(line => line.StartsWith(Prefix, StringComparison.Ordinal))
            .Select(line => line[Prefix.Length..]).Order(StringComparer.Ordinal);
    }
}
