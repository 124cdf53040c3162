using ControlPlane.Api.Errors;
using ControlPlane.ApiServer.Limits;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Limits;

public sealed class SeatGateTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task One_client_leaves_seats_for_the_next()
    {
        var gate = new SeatGate(10, Patience, _time);
        for (var i = 0; i < 8; i++) await TakeAtOnceAsync(gate, "greedy");
        var ninth = TakeAsync(gate, "greedy");
        Assert.False(ninth.IsCompleted);
        await TakeAtOnceAsync(gate, "late");
        await TakeAtOnceAsync(gate, "later");
        Assert.Equal(10, gate.TakenCount);
    }

    [Fact]
    public async Task A_seat_that_comes_free_goes_to_the_client_that_holds_the_fewest()
    {
        var gate = new SeatGate(2, Patience, _time);
        var first = await TakeAtOnceAsync(gate, "a");
        var second = await TakeAtOnceAsync(gate, "a");
        var more = TakeAsync(gate, "a");
        var other = TakeAsync(gate, "b");
        first.Dispose();
        // Dispose is idempotent.
        first.Dispose();
        (await other.WaitAsync(ServerFixture.Deadline)).Dispose();
        (await more.WaitAsync(ServerFixture.Deadline)).Dispose();
        second.Dispose();
        Assert.Equal(0, gate.TakenCount);
    }

    [Fact]
    public async Task Who_waits_too_long_is_asked_to_come_back()
    {
        var gate = new SeatGate(1, Patience, _time);
        var seat = await TakeAtOnceAsync(gate, "a");
        var late = TakeAsync(gate, "b");
        _time.Advance(Patience);
        var refusal = await Assert.ThrowsAsync<ApiException>(() => late.WaitAsync(ServerFixture.Deadline));
        Assert.Equal((429, 1), (refusal.Status.Code, refusal.Status.Details!.RetryAfterSeconds));
        seat.Dispose();
        (await TakeAtOnceAsync(gate, "b")).Dispose();
    }

    [Fact]
    public async Task A_client_that_leaves_while_it_waits_takes_no_seat()
    {
        var gate = new SeatGate(1, Patience, _time);
        var seat = await TakeAtOnceAsync(gate, "a");
        using var leaving = new CancellationTokenSource();
        var gone = gate.TakeAsync("b", leaving.Token).AsTask();
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => gone);
        seat.Dispose();
        Assert.Equal(0, gate.TakenCount);
    }

    private static Task<SeatGate.Seat> TakeAsync(SeatGate gate, string client) =>
        gate.TakeAsync(client, CancellationToken.None).AsTask();

    private static async Task<SeatGate.Seat> TakeAtOnceAsync(SeatGate gate, string client)
    {
        var taking = TakeAsync(gate, client);
        Assert.True(taking.IsCompleted);
        return await taking;
    }
}
