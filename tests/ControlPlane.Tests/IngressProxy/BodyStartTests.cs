using System.Threading.RateLimiting;
using ControlPlane.IngressProxy.Messages;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.IngressProxy;

public sealed class BodyStartTests : IDisposable
{
    private const int LargeSize = 2 * ProxyLimits.SmallBodyMaxBytes;

    private readonly FakeTimeProvider _time = new();
    private readonly ConcurrencyLimiter _limiter = BodyStart.CreateLimiter();

    public void Dispose() => _limiter.Dispose();

    [Fact]
    public async Task A_large_body_waits_for_a_buffer_and_a_small_one_does_not()
    {
        using var others = _limiter.AttemptAcquire(ProxyLimits.LargeBodiesMax - 1);
        using BodyStart first = new(), second = new(), small = new();
        await first.FillAsync(new MemoryStream(new byte[LargeSize]), _limiter, _time);
        var waiting = second.FillAsync(new MemoryStream(new byte[LargeSize]), _limiter, _time);
        await small.FillAsync(new MemoryStream(new byte[ProxyLimits.SmallBodyMaxBytes]), _limiter, _time);
        Assert.Equal(ProxyLimits.SmallBodyMaxBytes, small.BodyLength);
        Assert.False(waiting.IsCompleted);

        first.Dispose();
        await waiting;
        Assert.Equal(LargeSize, second.BodyLength);
    }

    [Fact]
    public async Task A_body_that_gets_no_buffer_in_time_loses_no_byte()
    {
        using var others = _limiter.AttemptAcquire(ProxyLimits.LargeBodiesMax);
        byte[] bytes = [.. Enumerable.Range(0, LargeSize).Select(index => (byte)(index % 251))];
        using MemoryStream body = new(bytes), forwarded = new();
        using var start = new BodyStart();
        var filling = start.FillAsync(body, _limiter, _time);
        _time.Advance(ProxyLimits.BufferingTimeout);
        await filling;

        Assert.Null(start.BodyLength);
        await start.Content.CopyToAsync(forwarded);
        await body.CopyToAsync(forwarded);
        Assert.Equal(bytes, forwarded.ToArray());
    }
}
