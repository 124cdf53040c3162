using ControlPlane.Harness;

namespace ControlPlane.Conformance.Jobs;

/// <summary>A class of its own, so that other tests can run while it waits.</summary>
public sealed class JobPowerLossTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly ResearchCluster _cluster = new(output) { Pool = new(), HasOnlyContainerd2 = true };

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "jobs")]
    public async Task A_sweep_finishes_by_itself_although_a_node_loses_power()
    {
        const string run = "controlplane job run --image tools --cpus 10m --volume images:/data:ro";
        const string task = "sh -c 'until [ -e /data/go ]; do sleep 1; done; hostname >$OUTPUT_DIR/host'";

        // Without a flag, the node must be silent for five minutes.
        TestTimeout.RaiseTo(TimeSpan.FromMinutes(10));
        await _cluster.StartAsync(nodeCount: 2);
        await using var sweep = _cluster.Start($"{run} --name lr --array 0-11 --gpus 1 -- {task}");
        await _cluster.Admin.UntilAsync("/api/v1/namespaces/research/pods?fieldSelector=status.phase=Running",
            running => running.Items("items").Count() == 8);
        await _cluster.OpenOnlyAsync(2);
        await using var hasty = _cluster.Start($"{run} --name hasty --lost-after 1s -- {task}");
        await _cluster.RunningTaskAsync("hasty", 0);
        await _cluster.OpenOnlyAsync(null);
        _cluster.Pool.CutPower("machine-2");
        _cluster.Write("images/go", "");
        Assert.Equal(0, await hasty.WaitForExitAsync());
        Assert.False(sweep.HasExited);
        Assert.Equal(0, await sweep.WaitForExitAsync());
        output.WriteLine($"{DateTime.UtcNow:T} {sweep.Output}");
        Assert.Contains("was interrupted", sweep.Output);
        Assert.Contains("Fetched 12 of 12", (await _cluster.RunAsync("controlplane job fetch lr")).Output);

        // What the node has kept of its copies replaces nothing.
        await _cluster.Pool.BootAsync(2, "few-results-containerd");
        await _cluster.RunAsync("controlplane job fetch lr results/later; diff -r results/lr results/later");
    }
}
