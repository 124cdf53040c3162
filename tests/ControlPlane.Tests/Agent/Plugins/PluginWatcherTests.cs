using System.Collections.Concurrent;
using ControlPlane.Agent.Plugins;
using ControlPlane.Agent.Pods;
using ControlPlane.Harness;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Agent.Plugins;

public sealed class PluginWatcherTests
{
    [Fact]
    public async Task A_plugin_registers_again_after_a_restart_beside_one_that_hangs_and_one_that_is_rejected()
    {
        using var scratch = new Scratch();
        await using var tasks = new TaskSupervisor(NullLogger.Instance, TimeProvider.System);
        var log = new ConcurrentQueue<string>();
        var hangs = new ConcurrentQueue<Task>();

        // Longer than a socket address.
        var link = Directory.CreateSymbolicLink(scratch[new string('x', 120)], scratch["registry"]).FullName;
        var watcher = new PluginWatcher(
            link, [new Handler(log)], new NullPodEventRecorder(), tasks, TimeProvider.System);
        await using var hanging = await StartAsync("hanging", "Test");
        await using var other = await StartAsync("other", "DRAPlugin");
        await using (await StartAsync("good", "Test")) await UntilAsync("good: True ", 1);
        await using (await StartAsync("good", "Test")) await UntilAsync("good: True ", 2);

        await UntilAsync("removed good", 2);
        await UntilAsync("other: False this node does not support plug-ins of type \"DRAPlugin\"", 1);
        Assert.Contains($"added {link}/good/reg.sock", log);

        // Otherwise the others have waited for its timeout.
        Assert.DoesNotContain(hangs, hang => hang.IsCompleted);

        Task UntilAsync(string line, int count)
        {
            watcher.Scan();
            return TestAgent.UntilAsync(() => log.Count(line.Equals) >= count, () => string.Join('\n', log));
        }

        Task<UnixGrpcServer> StartAsync(string name, string type) =>
            UnixGrpcServer.StartAsync(scratch[$"registry/{name}/reg.sock"], async (method, request, aborted) =>
            {
                if (name == "hanging")
                {
                    var hang = new TaskCompletionSource().Task.WaitAsync(aborted);
                    hangs.Enqueue(hang);
                    await hang;
                }

                if (method == "GetInfo") return new PluginInfo { Name = name, Type = type };
                var status = RegistrationStatus.Parser.ParseFrom(request);
                log.Enqueue($"{name}: {status.IsRegistered} {status.Error}");
                return new RegistrationEmpty();
            });
    }

    private sealed class Handler(ConcurrentQueue<string> log) : IPluginHandler
    {
        public string Type => "Test";

        public Task RegisterAsync(PluginInfo plugin, CancellationToken cancellationToken)
        {
            log.Enqueue($"added {plugin.Endpoint}");
            return Task.CompletedTask;
        }

        public void Deregister(PluginInfo plugin) => log.Enqueue($"removed {plugin.Name}");
    }
}
