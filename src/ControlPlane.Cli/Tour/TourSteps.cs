using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Applying;

namespace ControlPlane.Cli.Tour;

/// <summary>The steps of the tour. Each acts, waits until it has observed the effect, and prints what it saw.</summary>
/// <param name="timeout">The limit for each step.</param>
internal sealed class TourSteps(TourCluster cluster, TourApi api, TerminalWriter output, TimeSpan timeout)
{
    // The namespaces and sizes of manifests/scenarios/environments.
    private const string Production = "production", Staging = "staging", Development = "development";
    private const int CpusPerPod = 8, ProductionPods = 3;

    private const int PodsPerNode = TourCluster.CpusPerSimulatedNode / CpusPerPod;
    private const int PoolPods = TourCluster.SimulatedNodeCount * PodsPerNode;
    private const int WritesPerLeader = 50, BarWidth = 24;

    private static readonly string[] Teams = [Production, Staging, Development];

    private readonly TimeProvider _time = TimeProvider.System;
    private string _awaited = "";
    private List<Pod> _pods = [];
    private string? _lostNode;
    private TourServer? _killed;

    /// <exception cref="UserException">A step did not happen.</exception>
    public async Task RunAsync(CancellationToken stop)
    {
        await RunStepAsync("1/5 Start a cluster on this host", StartAsync, stop);
        await RunStepAsync("2/5 Run a Job (manifests/quickstart/hello.yaml)", RunJobAsync, stop);
        await RunStepAsync("3/5 Share a pool between teams (manifests/scenarios/environments)", ShareAsync, stop);
        await RunStepAsync("4/5 Lose a node", LoseNodeAsync, stop);
        await RunStepAsync("5/5 Kill the leader", KillLeaderAsync, stop);
    }

    /// <summary>Restarts the killed server, and prints how to connect.</summary>
    public Task HandOverAsync(CancellationToken stop) => RunStepAsync("The cluster runs until Ctrl-C", async token =>
    {
        _awaited = "the killed server to rejoin";
        var restarted = await cluster.RestartAsync(_killed!, token);
        Print($"Servers: {ServerList()}");
        Print($"export KUBECONFIG={cluster.KubeConfigPath}");
        Print("Try `controlplane status`, which explains the lost node.");
        Print($"Dashboard: {restarted.DashboardLink}");
    }, stop);

    private async Task RunStepAsync(string title, Func<CancellationToken, Task> step, CancellationToken stop)
    {
        output.WriteLine(title);
        _pods = [];
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(stop);
        deadline.CancelAfter(timeout);
        try
        {
            await step(deadline.Token);
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            if (_pods.Count > 0) PrintShares();
            throw new UserException(
                $"timed out after {timeout.TotalSeconds} s, waiting for {_awaited}; on a slow host, raise --timeout");
        }

        output.WriteLine();
    }

    private async Task StartAsync(CancellationToken stop)
    {
        _awaited = "the servers to elect a leader";
        await cluster.StartServersAsync(stop);
        Print($"Real servers: {ServerList()}");
        Print($"They replicate through Raft, and have elected {await api.FindLeaderAsync(stop)}.");

        _awaited = "the node to become ready";
        await cluster.StartRealNodeAsync(stop);
        var nodes = await api.WatchUntilAsync<Node>(all => all is [{ IsReady: true }], stop);
        Print($"Real node: {nodes[0].Metadata.Name}, which runs pods as processes.");
    }

    private async Task RunJobAsync(CancellationToken stop)
    {
        _awaited = "the Job to finish";
        await api.ApplyAsync(Manifests.Demo(), stop);
        var job = (await api.WatchUntilAsync<Job>(all => all is [{ IsFinished: true }], stop))[0];
        if (job.IsFailed) throw new UserException($"the Job failed: {job.Status.Conditions.Find("Failed")?.Message}");

        _awaited = "the Job's output";
        var pods = await api.ListAsync<Pod>(new ListQuery(job.Metadata.Namespace), stop);
        foreach (var pod in pods.Where(pod => pod.Status.Phase == PodPhase.Succeeded))
        {
            var lastLine = (await api.ReadLogAsync(pod, stop)).TrimEnd().Split('\n')[^1];
            if (lastLine.Length == 0) throw new UserException($"pod {pod.Metadata.Name} has printed nothing");
            Print($"> {lastLine}");
        }

        var wanted = job.Spec.Completions ?? 1;
        PrintBar("job/hello", job.Status.Succeeded, wanted, $"{job.Status.Succeeded} of {wanted} complete");
    }

    private async Task ShareAsync(CancellationToken stop)
    {
        _awaited = "the simulated nodes to become ready";
        await cluster.StartSimulatedNodesAsync(stop);
        var nodes = await api.WatchUntilAsync<Node>(
            all => all.Count(node => node.IsReady) > TourCluster.SimulatedNodeCount, stop);
        var simulated = nodes.FindAll(node => node.Metadata.Name != TourCluster.RealNode);
        var cpus = simulated[0].Status.Allocatable?.GetValueOrDefault("cpu");
        Print($"Simulated nodes: {simulated.Count} with {cpus} CPUs each. Their pods run nothing.");

        _awaited = "development to borrow the whole pool";
        await ApplyAsync(["queues", Development], stop);
        await WatchPodsAsync(() => RunningOf(Development) == PoolPods, stop);
        Print("The others are idle, so development borrows the whole pool:");
        PrintShares();

        _awaited = "production and staging to preempt development";
        var borrowers = Running().Select(pod => pod.Metadata.Uid).ToList();
        var started = _time.GetTimestamp();
        await ApplyAsync([Production, Staging], stop);
        await WatchPodsAsync(() => IsShared(PoolPods), stop);
        var preempted = borrowers.Except(Running().Select(pod => pod.Metadata.Uid)).Count();
        Print($"Production and staging preempt {preempted} of development's pods in {SecondsSince(started)}.");
        Print("Production comes first, and staging has twice the weight of development:");
        PrintShares();
    }

    private async Task LoseNodeAsync(CancellationToken stop)
    {
        _awaited = "a node with a pod of production";
        await WatchPodsAsync(() => RunningOf(Production) == ProductionPods, stop);
        var before = Running(Production).ToList();
        var victim = before.CountBy(pod => pod.Spec.NodeName!).MaxBy(node => node.Value);
        var started = _time.GetTimestamp();
        _lostNode = victim.Key;
        await cluster.LoseNodeAsync(victim.Key);
        Print($"Simulated node {victim.Key} goes silent, with {victim.Value} of production's pods.");

        _awaited = $"the cluster to notice that {victim.Key} is lost";
        await api.WatchUntilAsync<Node>(all => all.Exists(one => one.Metadata.Name == _lostNode && !one.IsReady), stop);
        Print($"After {SecondsSince(started)} it is marked as lost (the tour shortens that timeout).");

        _awaited = "production's pods to run on the other nodes";
        await WatchPodsAsync(() => IsShared(PoolPods - PodsPerNode), stop);
        var moved = Running(Production).ExceptBy(before.Select(pod => pod.Metadata.Uid), pod => pod.Metadata.Uid);
        var targets = string.Join(" and ", moved.Select(pod => pod.Spec.NodeName).Distinct());
        Print($"After {SecondsSince(started)} that work runs on {targets}:");
        PrintShares();
    }

    private async Task KillLeaderAsync(CancellationToken stop)
    {
        _awaited = "the first writes";
        List<string> acknowledged = [];
        while (acknowledged.Count < WritesPerLeader) acknowledged.Add(await api.WriteAsync(stop));
        var leader = await api.FindLeaderAsync(stop);
        _killed = cluster.Servers.First(server => server.Name == leader);
        Print($"After {acknowledged.Count} writes, and during the next: kill -9 {_killed.ProcessId} ({leader})");

        _awaited = "a new leader to accept writes";
        var inFlight = api.WriteAsync(stop);
        var started = _time.GetTimestamp();
        await _killed.KillAsync();
        acknowledged.Add(await inFlight);
        acknowledged.Add(await api.WriteAsync(stop));
        var pause = SecondsSince(started);
        while (acknowledged.Count < 2 * WritesPerLeader) acknowledged.Add(await api.WriteAsync(stop));
        Print($"{await api.FindLeaderAsync(stop)} is the new leader. Writes resumed after {pause}.");

        _awaited = "the writes to be read back";
        var stored = await api.ListAsync<ConfigMap>(ListQuery.All, stop);
        var lost = acknowledged.Except(stored.Select(item => item.Metadata.Uid)).Count();
        var total = acknowledged.Count;
        PrintBar("read back", total - lost, total, $"{total} acknowledged, {lost} lost");
        if (lost > 0) throw new UserException($"{lost} acknowledged writes were lost; please report this bug");
    }

    private Task ApplyAsync(string[] files, CancellationToken stop) =>
        api.ApplyAsync(files.SelectMany(file => Manifests.Embedded($"environments/{file}.yaml")), stop);

    private Task<List<Pod>> WatchPodsAsync(Func<bool> isDone, CancellationToken stop) => api.WatchUntilAsync<Pod>(all =>
    {
        _pods = all.FindAll(pod => Teams.Contains(pod.Metadata.Namespace) && pod.IsAlive);
        return isDone();
    }, stop);

    // The pool is full, production has all that it wants, and the rest is divided in the order of the weights.
    private bool IsShared(int poolPods) => Running().Count() == poolPods && RunningOf(Production) == ProductionPods
        && RunningOf(Staging) > RunningOf(Development) && RunningOf(Development) > 0;

    private IEnumerable<Pod> Running() => _pods.Where(pod => pod.IsReady && pod.Spec.NodeName != _lostNode);

    private IEnumerable<Pod> Running(string team) => Running().Where(pod => pod.Metadata.Namespace == team);

    private int RunningOf(string team) => Running(team).Count();

    private void PrintShares()
    {
        foreach (var team in Teams)
        {
            var waiting = _pods.Count(pod => pod.Metadata.Namespace == team && !pod.IsBound);
            PrintBar(team, RunningOf(team), PoolPods, $"{RunningOf(team)} running, {waiting} waiting");
        }
    }

    private void PrintBar(string label, int value, int total, string caption)
    {
        var bar = new string('#', BarWidth * value / total).PadRight(BarWidth, '.');
        Print($"  {label,-12} [{bar}] {caption}");
    }

    private void Print(string line) => output.WriteLine($"    {line}");

    private string ServerList() =>
        string.Join(", ", cluster.Servers.Select(one => $"{one.Name} (pid {one.ProcessId})"));

    private string SecondsSince(long timestamp) => $"{_time.GetElapsedTime(timestamp).TotalSeconds:0.0} s";
}
