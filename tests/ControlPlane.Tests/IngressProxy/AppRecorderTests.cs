using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Harness;
using ControlPlane.IngressProxy.Traffic;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.IngressProxy;

public sealed class AppRecorderTests
{
    private static readonly ServedApp Shop = new("1", "ns", "shop", LogsAllRequests: true);

    private readonly FakeTimeProvider _time = new(DateTimeOffset.UnixEpoch.AddMinutes(7));

    [Fact]
    public void Counts_are_printed_once_when_their_minute_ends_or_the_proxy_exits()
    {
        var recorder = new AppRecorder(_time);
        recorder.Count(Shop, 200, TimeSpan.Zero);
        Assert.Empty(recorder.Flush());
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.EndsWith(" ns shop .metrics requests 7 1 0 1\n", recorder.Flush());
        recorder.Count(Shop, 502, null);
        Assert.EndsWith(" requests 8 1 1\n", recorder.Flush(isLast: true));
        Assert.Empty(recorder.Flush(isLast: true));
    }

    [Fact]
    public void A_flood_of_requests_displaces_neither_a_failure_nor_the_lines_of_another_app()
    {
        var recorder = new AppRecorder(_time);
        for (var count = 0; count < AppRecorder.LinesMax + 30; count++) recorder.Log(Shop, "fine", isFailure: false);
        recorder.Log(Shop, "broken", isFailure: true);
        recorder.Log(Shop with { ServiceUid = "2", Name = "blog" }, "quiet", isFailure: false);
        var output = recorder.Flush();
        Assert.Equal(AppRecorder.LinesMax, output.AsSpan().Count("fine"));
        Assert.Matches("shop router broken\n.* shop router 30 more requests", output);
        Assert.Contains("blog router quiet", output);
    }

    [Theory]
    [InlineData("/a?token=secret", "/a")]
    [InlineData("/a;jsessionid=secret", "/a")]
    [InlineData("/a\"b", "/a%22b")]
    public async Task A_failed_request_is_logged_with_its_cause_and_without_credentials(string target, string path)
    {
        await using var proxy = new RawProxy();
        var service = IngressProxyTests.ServiceOf("one", 1);
        var labels = ImmutableDictionary<string, string>.Empty.Add(AppLabels.App, "shop");
        service = service with { Metadata = service.Metadata with { Labels = labels } };
        var claims = IngressClaims.Of([IngressProxyTests.IngressOf("one", null, "/", 1)], [], []);
        proxy.Forwarder.Routes = new(claims, [service], []);

        await proxy.SendAsync($"GET {target} HTTP/1.1\r\nHost: h\r\nAuthorization: secret\r\nCookie: secret\r\n\r\n");
        var output = await Eventually.BecomesAsync(() => Task.FromResult(proxy.Forwarder.Apps.Flush()),
            text => text.Contains("router"));
        Assert.Matches($"one shop router GET h{path} status=503 .* error=\"the Service has no ready pods\"", output);
        Assert.DoesNotContain("secret", output);
    }
}
