using System.Diagnostics;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Benchmarks.Reclaim;

/// <summary>
/// Fills three capped nodes with borrowers, and lets a service on each grow to its request: with the agent running,
/// with the agent killed, and with the agent killed and the kubelet's OOM scores.
/// </summary>
internal static class MemoryScenario
{
    private const int NodeMebibytes = 1024, ServiceMebibytes = 800, BorrowerMebibytes = 230, BorrowerCount = 3;

    // The interpreter's own memory.
    private const int OverheadMebibytes = 5;

    /// <param name="within">The time in which the service must have grown.</param>
    public static async Task<bool> RunAsync(ReclaimCluster cluster, int port, TimeSpan within)
    {
        await using var running = cluster.StartNode("agent-running", NodeMebibytes);
        await using var stopped = cluster.StartNode("agent-stopped", NodeMebibytes);
        await using var unprotected = cluster.StartNode("unprotected", NodeMebibytes);
        await Task.WhenAll(FillAsync(cluster, running, port), FillAsync(cluster, stopped, port + 1),
            FillAsync(cluster, unprotected, port + 2));
        await stopped.KillAgentAsync();
        await unprotected.KillAgentAsync();

        // The batch pods are Guaranteed. The kubelet's score for them is even lower, but needs CAP_SYS_RESOURCE.
        unprotected.SetOomScore("controlplane-revocable", 0);
        unprotected.SetOomScore("controlplane", 1000 - (1000 * ServiceMebibytes / NodeMebibytes));
        var isMet = Grow(unprotected, port + 2) is null;
        isMet &= Grow(stopped, port + 1) < within;
        isMet &= Grow(running, port) < within;
        stopped.StartAgent();
        isMet &= await CheckEvictionsAsync(cluster, running);
        return await CheckEvictionsAsync(cluster, stopped) && isMet;
    }

    private static string Allocate(int mebibytes) => $"$m = 'x'; $m x= {mebibytes - OverheadMebibytes} << 20;";

    private static async Task FillAsync(ReclaimCluster cluster, CappedNode node, int port)
    {
        await cluster.StartServiceAsync(node, $$"""{"memory":"{{ServiceMebibytes}}Mi"}""", "perl", "-e", $"""
            socket S, 2, 1, 0; setsockopt S, 1, 2, 1; bind S, pack('SnC4x8', 2, {port}, 127, 0, 0, 1) or die $!;
            listen S, 1; accept C, S; {Allocate(ServiceMebibytes)} print C 'grown'; close C; sleep
            """);
        var limits = $$"""{"cpu":"500m","memory":"{{BorrowerMebibytes}}Mi"}""";
        var greedy = await cluster.RunBatchPodAsync(node, limits, Allocate(2 * BorrowerMebibytes));
        if (greedy.Status is not { Reason: null, ContainerStatuses: [{ State.Terminated.Reason: "OOMKilled" }] })
        {
            throw new InvalidOperationException($"a borrower above its own limit must be OOMKilled: {greedy.Status}");
        }

        await cluster.SubmitBatchAsync(node, limits, $"{Allocate(BorrowerMebibytes)} syswrite STDOUT, 'full'; sleep");
        await cluster.UntilAsync(node, "borrowers fill the node",
            pods => pods.Count(ReclaimCluster.IsBorrowing) == BorrowerCount
                && node.Logs.Count(log => File.ReadAllText(log) == "full") >= BorrowerCount);
    }

    /// <returns>Null if the service was killed.</returns>
    private static TimeSpan? Grow(CappedNode node, int port)
    {
        // A hypervisor can take back free pages within seconds, and then needs longer than the target to supply them.
        var cold = AllocateOnHost();
        var warm = AllocateOnHost();
        Console.WriteLine($"{"outside any pod",-15} the allocation takes {cold:f2} s, and {warm:f2} s when repeated");
        var used = node.UsedMebibytes;
        var clock = Stopwatch.StartNew();
        TimeSpan? took = ReclaimCluster.Exchange(port, []) > 0 ? clock.Elapsed : null;
        Console.WriteLine($"{node.Name,-15} {used} of {NodeMebibytes} MiB in use; the service "
            + (took is null ? "was killed" : $"grew to {ServiceMebibytes} MiB in {took.Value.TotalSeconds:f2} s"));
        return took;
    }

    /// <returns>The duration in seconds.</returns>
    private static double AllocateOnHost()
    {
        var clock = Stopwatch.StartNew();
        using var perl = Process.Start(
            "env", [$"GLIBC_TUNABLES={ReclaimCluster.HugePages}", "perl", "-e", Allocate(ServiceMebibytes)]);
        perl.WaitForExit();
        return clock.Elapsed.TotalSeconds;
    }

    private static async Task<bool> CheckEvictionsAsync(ReclaimCluster cluster, CappedNode node)
    {
        // The Job controller removes its finalizer once it has accounted for a pod.
        var pods = await cluster.UntilAsync(node, "the Job has seen the evictions", pods => pods.Count(
            pod => pod.Status.Reason == "Evicted" && pod.Metadata.Finalizers is null or []) >= BorrowerCount);
        using var job = await cluster.Api.GetAsync($"/apis/batch/v1/namespaces/batch/jobs/{node.Name}", default);
        var status = job.RootElement.GetProperty("status");
        var isCounted = status.TryGetProperty("failed", out _) || status.TryGetProperty("conditions", out _);
        var phase = pods.Single(pod => !Reclaiming.IsRevocable(pod)).Status.Phase;
        Console.WriteLine($"{node.Name,-15} the service is {phase}; the Job counts {(isCounted ? "a" : "no")} failure");
        foreach (var why in pods.Select(pod => pod.Status.Message).OfType<string>()) Console.WriteLine($"  {why}");
        return phase == "Running" && !isCounted;
    }
}
