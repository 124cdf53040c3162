using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.IngressProxy.Traffic;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.IngressProxy;

public sealed class TrafficMeterTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void The_counts_of_all_proxies_add_up_for_each_Service()
    {
        var fast = new TrafficMeter(_time);
        var slow = new TrafficMeter(_time);
        for (var count = 0; count < 90; count++) fast.Record("shop", 404, TimeSpan.FromMilliseconds(1));
        for (var count = 0; count < 10; count++) slow.Record("shop", 502, TimeSpan.FromMilliseconds(900));
        slow.Record("shop", 101, null);
        slow.Record("shopping", 500, TimeSpan.FromHours(1));
        Assert.Equal(new(101, 10, 1, 848), Read(fast.Report(), slow.Report()));
        Assert.Null(Read());
    }

    [Fact]
    public void Requests_leave_the_window_and_an_idle_proxy_writes_nothing()
    {
        var meter = new TrafficMeter(_time);
        meter.Record("shop", 200, TimeSpan.Zero);
        var first = meter.Report();
        meter.Record("shop", 200, TimeSpan.Zero);
        Assert.Equal(first, meter.Report());
        _time.Advance(TrafficMeter.ReportInterval);
        Assert.Equal(2, Read(meter.Report())!.Requests);

        _time.Advance(ServiceTraffic.Window);
        var idle = meter.Report();
        Assert.Equal(new(0, 0, null, null), Read(idle, first));
        _time.Advance(ServiceTraffic.Window);
        Assert.Equal(idle, meter.Report());
    }

    [Fact]
    public void A_percentile_is_within_a_fifth_or_a_millisecond_of_the_true_value()
    {
        for (var milliseconds = 0.5; milliseconds < 600_000; milliseconds *= 1.003)
        {
            var row = new long[ServiceTraffic.RowLength];
            TrafficMeter.Add(row, 200, TimeSpan.FromMilliseconds(milliseconds), isAbandoned: false);
            var error = Math.Abs(ServiceTraffic.OfRow(row).P95Milliseconds!.Value - milliseconds);
            Assert.InRange(error, 0, Math.Max(1, milliseconds / 5));
        }
    }

    [Fact]
    public void A_row_with_the_coarse_buckets_keeps_its_latency()
    {
        var report = $"{_time.GetUtcNow().ToUnixTimeSeconds()}\nshop 9 2 0 0 0 0 0 0 0 0 0 9 0 0 0 0 0";
        Assert.Equal(new(9, 2, 848, 848), Read(report));
    }

    [Fact]
    public void A_reader_of_the_coarse_buckets_finds_the_counts_and_no_latency()
    {
        var meter = new TrafficMeter(_time);
        meter.Record("shop", 502, TimeSpan.FromMilliseconds(100));
        var fields = meter.Report().Split('\n')[1].Split(' ');
        Assert.Equal(["1", "1"], fields.Where(field => uint.TryParse(field, out _)));
    }

    private ServiceTraffic? Read(params string[] reports) =>
        ServiceTraffic.Of("shop", reports.Select(LeaseOf), _time.GetUtcNow());

    internal static Lease LeaseOf(string report) => new()
    {
        Metadata = new()
        {
            Namespace = BuiltInIngress.Namespace,
            Name = $"{BuiltInIngress.Name}-a",
            Annotations = ImmutableDictionary<string, string>.Empty.Add(ServiceTraffic.Annotation, report),
        },
    };
}
