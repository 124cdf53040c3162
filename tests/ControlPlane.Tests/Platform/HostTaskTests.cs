using System.Collections.Concurrent;
using ControlPlane.Client.Logging;
using ControlPlane.Harness;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Hosting;
using ControlPlane.Tests.Agent;

namespace ControlPlane.Tests.Platform;

/// <summary>Makes each task that a server or an agent registers throw once.</summary>
public sealed class HostTaskTests : IDisposable
{
    private static readonly string[] CriticalInAgent = ["agent-startup", "pod-informer", "volume-informer"];

    private static readonly string[] CriticalInServer =
        ["bootstrap", "watch-feeds", "leader", "etcd-watches", "etcd-leader-monitor"];

    private readonly ConcurrentDictionary<string, int> _starts = new();
    private readonly StringWriter _log = new();
    private readonly Scratch _scratch = new();

    public static TheoryData<string> AgentTasks => [.. CriticalInAgent];

    public static TheoryData<string> ServerTasks => [.. CriticalInServer];

    [Fact]
    public async Task An_agent_logs_and_restarts_its_other_tasks_and_then_runs_pods()
    {
        FailOnce(name => !CriticalInAgent.Contains(name));
        await using (var agent = CreateAgent())
        {
            await agent.Host.StartAsync(default);
            await UntilRestartedAsync("log-rotation", "eviction", "image-gc", "storage-limits", "firewall-sync");
            agent.Api.AddPod("a", TestAgent.Sh("true"));
            await agent.UntilAsync("a", "Succeeded");
            Assert.False(agent.Host.WhenFailed.IsCompleted);
        }

        AssertLogged();
    }

    [Fact]
    public async Task A_server_logs_and_restarts_its_other_tasks()
    {
        FailOnce(name => !CriticalInServer.Contains(name));
        await using (var server = await StartServerAsync())
        {
            await UntilRestartedAsync("certificate-renewal", "revocations", "idle-gc", "key-sync", "dashboard-watch");
            using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
            Assert.Contains("controlplane_task_failures_total{task=\"certificate-renewal\"} 1",
                await http.GetStringAsync(new Uri(server.EtcdUrl!, "/metrics")));
        }

        AssertLogged();
    }

    [Theory]
    [MemberData(nameof(AgentTasks))]
    public async Task An_agent_stops_when_a_critical_task_fails(string task)
    {
        FailOnce(name => name == task);
        await AssertStopsAsync(task, async () =>
        {
            await using var agent = CreateAgent();
            await agent.Host.StartAsync(default);
            await agent.Host.WhenFailed.OrTimeoutAsync();
        });
    }

    [Theory(Explicit = true)]
    [MemberData(nameof(ServerTasks))]
    public async Task A_server_stops_when_a_critical_task_fails(string task)
    {
        FailOnce(name => name == task);
        await AssertStopsAsync(task, async () =>
        {
            await using var server = await StartServerAsync();
            await server.RunUntilAsync(default).OrTimeoutAsync();
        });
    }

    public void Dispose() => _scratch.Dispose();

    private void FailOnce(Func<string, bool> isSelected) => TaskSupervisor.BeforeStart.Value = name =>
    {
        if (isSelected(name) && _starts.AddOrUpdate(name, 1, (_, count) => count + 1) == 1)
        {
            throw new InvalidOperationException("injected");
        }
    };

    private ConsoleLog CreateLog() => new(TextWriter.Synchronized(_log));

    private TestAgent CreateAgent() => new(change: options => options with { Logger = CreateLog() });

    private Task<ServerHost> StartServerAsync()
    {
        const string AnyPort = "127.0.0.1:0";
        var given = new Settings(ServerFlags.Table).With(ServerFlags.Name, "s1").With(ServerFlags.Data, _scratch["s1"])
            .With(ServerFlags.Listen, AnyPort).With(ServerFlags.DashboardListen, AnyPort)
            .With(ServerFlags.EtcdListen, AnyPort).With(ServerFlags.EtcdTls, "false");
        return ServerHost.StartAsync(new(given), CreateLog(), default);
    }

    private Task UntilRestartedAsync(params string[] including) => TestAgent.UntilAsync(
        () => including.All(_starts.ContainsKey) && _starts.Values.All(count => count > 1),
        () => string.Join(", ", _starts));

    private async Task AssertStopsAsync(string task, Func<Task> run)
    {
        var error = await Assert.ThrowsAsync<CriticalTaskException>(run);
        Assert.StartsWith($"task {task} failed: injected", error.Message);
        AssertLogged();
    }

    private void AssertLogged() => Assert.All(_starts.Keys, name => Assert.Contains($"task {name} failed", $"{_log}"));
}
