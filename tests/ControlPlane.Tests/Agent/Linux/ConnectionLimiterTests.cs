using System.Collections.Concurrent;
using System.Net.Sockets;
using ControlPlane.Agent.Linux;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Linux;

public sealed class ConnectionLimiterTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly ConcurrentQueue<string> _log = new();
    private int _attempts;

    [Fact]
    public async Task A_listener_that_fails_pauses_before_it_tries_again()
    {
        await using (var limiter = Create())
        {
            limiter.StartAccepting(() =>
            {
                Interlocked.Increment(ref _attempts);
                throw new SocketException((int)SocketError.TooManyOpenSockets);
            });
            await TestAgent.UntilAsync(() => _attempts > 0, Dump);
        }

        Assert.Equal(1, _attempts);
        Assert.Empty(_log);
    }

    [Fact]
    public async Task An_accept_loop_that_throws_once_is_logged_and_restarted()
    {
        await using var limiter = Create();
        limiter.StartAccepting(() => Interlocked.Increment(ref _attempts) == 1
            ? throw new InvalidOperationException("a bug")
            : new TaskCompletionSource().Task.WaitAsync(limiter.Stopping));
        await TestAgent.UntilAsync(() => !_log.IsEmpty, Dump);

        _time.Advance(TimeSpan.FromSeconds(1));
        await TestAgent.UntilAsync(() => _attempts == 2, Dump);
        Assert.Equal(["task test-listener failed: a bug"], _log);
    }

    [Fact]
    public async Task A_failed_client_frees_its_slot_and_is_logged_unless_it_only_disconnected()
    {
        await using var limiter = Create();
        Assert.True(limiter.TryServe(() => throw new SocketException((int)SocketError.ConnectionReset)));
        Assert.True(limiter.TryServe(() => throw new InvalidOperationException("a bug")));

        Assert.Equal(1, limiter.FreeCount);
        Assert.Equal(["task test-listener failed for a client: a bug"], _log);
    }

    [Fact]
    public async Task Clients_over_the_limit_are_rejected_and_disposal_waits_for_the_others()
    {
        var limiter = Create();
        var client = new TaskCompletionSource();
        Assert.True(limiter.TryServe(() => client.Task));
        Assert.False(limiter.TryServe(() => Task.CompletedTask));

        var disposal = limiter.DisposeAsync();
        Assert.True(limiter.Stopping.IsCancellationRequested);
        Assert.False(disposal.IsCompleted);
        client.SetResult();
        await disposal;
    }

    private ConnectionLimiter Create() => new("test-listener", 1, _time, new LineLogger(_log.Enqueue));

    private string Dump() => $"{_attempts} attempts: {string.Join('\n', _log)}";
}
