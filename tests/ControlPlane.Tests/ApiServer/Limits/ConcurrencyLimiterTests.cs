using ControlPlane.ApiServer.Limits;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Limits;

public sealed class ConcurrencyLimiterTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task One_client_leaves_seats_for_the_next()
    {
        var gate = new ConcurrencyLimiter(10, Timeout, _time);
        for (var i = 0; i < 8; i++) await AcquireImmediatelyAsync(gate, "greedy");
        var ninth = AcquireAsync(gate, "greedy");
        Assert.False(ninth.IsCompleted);
        await AcquireImmediatelyAsync(gate, "late");
        await AcquireImmediatelyAsync(gate, "later");
        Assert.Equal(10, gate.InUseCount);
    }

    [Fact]
    public async Task A_seat_that_comes_free_goes_to_the_client_that_holds_the_fewest()
    {
        var gate = new ConcurrencyLimiter(2, Timeout, _time);
        var first = await AcquireImmediatelyAsync(gate, "a");
        var second = await AcquireImmediatelyAsync(gate, "a");
        var more = AcquireAsync(gate, "a");
        var other = AcquireAsync(gate, "b");
        first.Dispose();
        // Dispose is idempotent.
        first.Dispose();
        (await other.OrTimeoutAsync()).Dispose();
        (await more.OrTimeoutAsync()).Dispose();
        second.Dispose();
        Assert.Equal(0, gate.InUseCount);
    }

    [Fact]
    public async Task Clients_take_turns_at_a_single_seat()
    {
        var gate = new ConcurrencyLimiter(1, Timeout, _time);
        var seat = await AcquireImmediatelyAsync(gate, "a");
        var second = AcquireAsync(gate, "a");
        var third = AcquireAsync(gate, "a");
        var other = AcquireAsync(gate, "b");
        seat.Dispose();
        foreach (var next in new[] { second, other, third }) (await next.OrTimeoutAsync()).Dispose();
        Assert.Equal(0, gate.InUseCount);
    }

    [Fact]
    public async Task A_request_that_waits_too_long_gets_429()
    {
        var gate = new ConcurrencyLimiter(1, Timeout, _time);
        var seat = await AcquireImmediatelyAsync(gate, "a");
        var late = AcquireAsync(gate, "b");
        _time.Advance(Timeout);
        var rejection = await Assert.ThrowsAsync<ApiException>(() => late.OrTimeoutAsync());
        Assert.Equal((429, 1), (rejection.Status.Code, rejection.Status.Details!.RetryAfterSeconds));
        seat.Dispose();
        (await AcquireImmediatelyAsync(gate, "b")).Dispose();
    }

    [Fact]
    public async Task A_client_that_leaves_while_it_waits_takes_no_seat()
    {
        var gate = new ConcurrencyLimiter(1, Timeout, _time);
        var seat = await AcquireImmediatelyAsync(gate, "a");
        using var leaving = new CancellationTokenSource();
        var gone = gate.AcquireAsync(new("b"), leaving.Token).AsTask();
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => gone);
        seat.Dispose();
        Assert.Equal(0, gate.InUseCount);
    }

    private static Task<ConcurrencyLimiter.Seat> AcquireAsync(ConcurrencyLimiter gate, string client) =>
        gate.AcquireAsync(new(client), CancellationToken.None).AsTask();

    private static async Task<ConcurrencyLimiter.Seat> AcquireImmediatelyAsync(ConcurrencyLimiter gate, string client)
    {
        var taking = AcquireAsync(gate, client);
        Assert.True(taking.IsCompleted);
        return await taking;
    }
}
