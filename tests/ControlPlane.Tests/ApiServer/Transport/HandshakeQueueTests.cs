using ControlPlane.ApiServer.Transport;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Transport;

public sealed class HandshakeQueueTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task The_newest_waiting_connection_goes_first_and_a_closed_one_is_dropped()
    {
        var queue = new HandshakeQueue(1, _time);
        var order = new List<int>();
        using var busy = new ManualResetEventSlim();
        var connections = Enumerable.Range(0, 4).Select(_ => new PipeConnection()).ToList();
        foreach (var connection in connections) await connection.SendAsync();
        var entered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        // The first handshake blocks, and can start on its caller's thread.
        var first = Task.Run(() => ServeAsync(0));
        await entered.Task.OrTimeoutAsync();
        Task[] serving = [first, ServeAsync(1), ServeAsync(2), ServeAsync(3)];

        connections[2].Abort();
        await serving[2].OrTimeoutAsync();
        busy.Set();
        await Task.WhenAll(serving).OrTimeoutAsync();

        Assert.Equal([0, 3, 1], order);

        Task ServeAsync(int number) => queue.InvokeAsync(connections[number], async started =>
        {
            entered.TrySetResult();
            Assert.True(busy.Wait(TestTimeout.Value));
            order.Add(number);
            Assert.Equal(5, (await started.Transport.Input.ReadAsync()).Buffer.Length);
        });
    }

    [Theory]
    [InlineData(1, 1, 5)]
    [InlineData(10, 100, 140)]
    public async Task A_handshake_waits_for_a_busy_pool_but_not_forever(int passMilliseconds, int waitMin, int waitMax)
    {
        var connection = new PipeConnection();
        await connection.SendAsync();
        _time.AutoAdvanceAmount = TimeSpan.FromMilliseconds(passMilliseconds);

        await new HandshakeQueue(1, _time).InvokeAsync(connection, _ => Task.CompletedTask);

        Assert.InRange((_time.GetUtcNow() - _time.Start).TotalMilliseconds, waitMin, waitMax);
    }

    [Fact]
    public async Task Silent_and_stalled_clients_delay_nobody()
    {
        var queue = new HandshakeQueue(1, _time);
        var stall = new TaskCompletionSource();
        PipeConnection silent = new(), stalled = new(), healthy = new();
        await Task.WhenAll(stalled.SendAsync(), healthy.SendAsync());
        var waiting = queue.InvokeAsync(silent, _ => throw new InvalidOperationException("nothing was sent"));
        var stalling = queue.InvokeAsync(stalled, _ => stall.Task);

        await queue.InvokeAsync(healthy, _ => Task.CompletedTask).OrTimeoutAsync();

        Assert.False(waiting.IsCompleted || stalling.IsCompleted);
        _time.Advance(HandshakeQueue.HelloTimeout);
        await waiting.OrTimeoutAsync();
    }
}
