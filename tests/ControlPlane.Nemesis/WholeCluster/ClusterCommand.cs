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

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var seconds = arguments.Number("seconds", 600);
        var seed = arguments.Number("seed", 1);
        arguments.RejectOthers();
        using var scratch = new Scratch();
        var layout = Layout.Create(scratch, ServerCount, AgentCount);
        await using var hosts = await Members.StartAsync(new ClusterTarget(), layout);
        await using var api = new MemberNetwork([.. layout.ApiProxyPorts.Zip(layout.OtherPorts)], hosts.Running);
        using var group = new Group(hosts, new());
        for (var agent = ServerCount; agent < layout.Count; agent++) hosts.Start(agent);

        // Clients bypass the proxies, so they also reach a partitioned server.
        var kubeconfig = await File.ReadAllTextAsync(Path.Combine(scratch[ControlPlaneTarget.Seed], "kubeconfig"));
        var configs = layout.OtherPorts.Take(ServerCount).Select((port, server) =>
        {
            File.WriteAllText(ClusterTarget.KubeConfigOf(layout, server), kubeconfig.Replace(":6443", $":{port}"));
            return KubeConfig.Load(ClusterTarget.KubeConfigOf(layout, server)).Resolve();
        }).ToList();
        var servers = configs.ConvertAll(config => new HttpResourceClient(new(config)));
        var evidence = Directory.CreateDirectory(scratch["evidence"]).FullName;
        var workload = new ClusterWorkload(servers, evidence);
        var checks = new ClusterChecks(servers, evidence);
        using var images = new ImageWorkload(configs);
        var pods = new PodEvidence(evidence);
        var power = new HostFaults(hosts, api, group, servers[0], workload, pods);
        var faults = new ClusterFaults(hosts, api, group, power, new(hosts, group, images, pods), pods, new(seed));
        using var healed = new CancellationTokenSource();
        try
        {
            await UntilAsync(() => checks.NodesAsync(AgentCount));
            await UntilAsync(() => ClusterChecks.FollowersAsync(servers));
            await power.CreateWorkloadsAsync();
            await UntilAsync(() => Task.FromResult(
                power.Agents.All(agent => pods.HasCalled(ClusterTarget.NameOf(layout, agent)))
                    ? null : "the pods do not reach the API; they need curl, flock and root"));
            group.Log($"{ServerCount} servers and {AgentCount} agents are ready; {seconds} s of faults, seed {seed}");
            using var stop = new CancellationTokenSource(TimeSpan.FromSeconds(seconds));
            var working = Task.WhenAll(workload.RunAsync(healed.Token), images.RunAsync(healed.Token));
            await faults.InjectAsync(stop.Token);
            await healed.CancelAsync();
            await working;

            group.Log($"healed after {faults.Count} faults");
            var end = DateTimeOffset.UtcNow;
            await UntilAsync(() => checks.SchedulesAsync(end));
            await UntilAsync(async () => await workload.TrySuspendAsync() ? null : "writes fail");
            await UntilAsync(async () => await checks.NodesAsync(AgentCount) ?? await checks.WorkloadsAsync());
            await UntilAsync(() => ClusterChecks.FollowersAsync(servers));
            group.Log("converged");
            group.Log(await checks.RequireWritesAsync(workload));
            group.Log(await checks.RequireOneJobPerSlotAsync());
            group.Log(await images.RequireImagesAsync());
            pods.RequireNoViolation();
            group.Log("no singleton ran twice and no completed Job ran again; pods reached the API within "
                + $"{pods.LongestPause.TotalSeconds:0.0} s of every fault that left a quorum");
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
            await healed.CancelAsync();
            foreach (var agent in power.Agents) await power.PowerOffAsync(agent);
            servers.ForEach(server => server.Connection.Dispose());
        }

        Task UntilAsync(Func<Task<string?>> findProblem) => Waiting.UntilAsync(() =>
        {
            faults.RequireAllRunning();
            return findProblem();
        });
    }
}
