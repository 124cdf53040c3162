using ControlPlane.Agent.Streams;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Tests.ApiServer;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Agent.Streams;

public sealed class ServerMonitorTests
{
    [Fact]
    public async Task An_agent_leaves_a_server_that_says_it_is_stale_for_one_that_is_ready()
    {
        await using var ready = await ApiServerHost.StartAsync(ServerFixture.Options(), new LocalStore(), default);
        await ready.Ready.OrTimeoutAsync();
        Uri[] closed = [.. Scratch.FreePorts(2).Select(port => new Uri($"http://127.0.0.1:{port}"))];
        using var connection = ApiConnection.ForAgent(new ClientConfig { Servers = [.. closed, ready.Addresses[0]] });
        var left = new TaskCompletionSource<Uri>(TaskCreationOptions.RunContinuationsAsynchronously);
        connection.Affinity!.OnLeft = server => left.TrySetResult(server);
        var monitor = new ServerMonitor(connection, TimeProvider.System, NullLogger.Instance);
        using var stop = new CancellationTokenSource();
        var running = monitor.RunAsync(stop.Token);

        // Without a keep-alive interval, silence is no reason to leave.
        monitor.OnMessage(new() { Settings = new AgentSettings(40) { IsStale = true } });

        Assert.Equal(closed[0], await left.Task.OrTimeoutAsync());
        Assert.Equal(ready.Addresses[0], connection.CurrentServer);
        await stop.CancelAsync();
        await running.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }
}
