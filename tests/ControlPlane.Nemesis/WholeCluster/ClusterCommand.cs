using System.Diagnostics;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Nemesis.Network;
using ControlPlane.Nemesis.Targets;

namespace ControlPlane.Nemesis.WholeCluster;

/// <summary><c>cluster [--seconds 600] [--seed 1]</c>: real servers and agents under faults.</summary>
internal static class ClusterCommand
{
    private const int ServerCount = 3, AgentCount = 2;

    // Covers a Job's backoff after several lost pods.
    private static readonly TimeSpan ConvergenceTimeout = TimeSpan.FromMinutes(3);

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var (seconds, seed) = (arguments.Number("seconds", 600), arguments.Number("seed", 1));
        arguments.RejectOthers();
        using var scratch = new Scratch();
        var layout = Layout.Create(scratch, ServerCount, AgentCount);
        await using var hosts = await Members.StartAsync(new ClusterTarget(), layout);
        await using var api = new MemberNetwork([.. layout.ApiProxyPorts.Zip(layout.OtherPorts)], hosts.Running);
        using var group = new Group(hosts, new());
        for (var agent = ServerCount; agent < layout.Count; agent++) hosts.Start(agent);

        // Clients bypass the proxies, so they also reach a partitioned server.
        var kubeconfig = await File.ReadAllTextAsync(Path.Combine(scratch[ControlPlaneTarget.Seed], "kubeconfig"));
        var servers = layout.OtherPorts.Take(ServerCount).Select(port => new HttpResourceClient(
            new(KubeConfig.FromText(kubeconfig.Replace(":6443", $":{port}"), "kubeconfig").Resolve()))).ToList();
        var evidence = Directory.CreateDirectory(scratch["evidence"]).FullName;
        var (workload, checks) = (new ClusterWorkload(servers, evidence), new ClusterChecks(servers, evidence));
        var faults = new ClusterFaults(hosts, api, group, new(seed));
        try
        {
            await UntilAsync(() => checks.NodesAsync(AgentCount));
            await workload.CreateAsync();
            group.Log($"{ServerCount} servers and {AgentCount} agents are ready; {seconds} s of faults, seed {seed}");
            using var stop = new CancellationTokenSource(TimeSpan.FromSeconds(seconds));
            var working = workload.RunAsync(stop.Token);
            await faults.InjectAsync(stop.Token);
            await working;

            group.Log($"healed after {faults.Count} faults");
            var end = DateTimeOffset.UtcNow;
            await UntilAsync(() => checks.SchedulesAsync(end));
            await UntilAsync(async () => await workload.TrySuspendAsync() ? null : "writes fail");
            await UntilAsync(async () => await checks.NodesAsync(AgentCount) ?? await checks.WorkloadsAsync());
            group.Log("converged");
            group.Log(await checks.RequireWritesAsync(workload));
            group.Log(await checks.RequireOneJobPerSlotAsync());
            await workload.ScaleToZeroAsync();
            await UntilAsync(checks.WorkloadsAsync);
            Console.WriteLine("all checks passed");
            return 0;
        }
        catch (Exception error)
        {
            for (var host = 0; host < layout.Count; host++)
            {
                Console.WriteLine($"{ClusterTarget.NameOf(layout, host)}:\n{hosts.LastLines(host)}");
            }

            Console.WriteLine($"BROKEN: {(error is GuaranteeViolationException ? error.Message : error)}");
            return 1;
        }
        finally
        {
            servers.ForEach(server => server.Connection.Dispose());
        }

        async Task UntilAsync(Func<Task<string?>> findProblem)
        {
            string? problem = null;
            for (var clock = Stopwatch.StartNew(); clock.Elapsed < ConvergenceTimeout; await Task.Delay(500))
            {
                faults.RequireAllRunning();
                try
                {
                    if ((problem = await findProblem()) is null) return;
                }
                catch (TimeoutException unavailable)
                {
                    problem = unavailable.Message;
                }
            }

            throw new GuaranteeViolationException($"no convergence in {ConvergenceTimeout.TotalSeconds} s: {problem}");
        }
    }
}
