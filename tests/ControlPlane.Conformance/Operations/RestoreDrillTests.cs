using ControlPlane.Harness;

namespace ControlPlane.Conformance.Operations;

/// <summary>Restores a backup while the old cluster's agent and watchers keep running.</summary>
public sealed class RestoreDrillTests
{
    [SlowFact]
    public async Task Nodes_and_watchers_from_before_a_restore_handle_later_changes()
    {
        using var scratch = new Scratch();
        await using var group = await Operator.LaunchAsync(scratch, 1);
        await group.StartAsync("s1");
        await using var agent =
            await group.StartAgentAsync("s1", "--simulated-nodes", "2", "--simulated-run-seconds", "1");
        await CompleteAsync(group, "before");
        await group.ApplyAsync("s1", """
            apiVersion: controlplane.dev/v1
            kind: Workflow
            metadata: {name: held}
            spec: {steps: [{name: a, job: {template: {spec: {containers: [{name: c, image: i, command: ["true"]}]}}}}]}
            """);
        await group.OkAsync("s1", "snapshot", "save", scratch["backup.snap"]);

        // The clients observe revisions that are newer than the backup.
        await CompleteAsync(group, "forgotten");
        await using var watcher = await group.LaunchAsync("s1", "watch", "jobs");
        await watcher.WaitForLineAsync("forgotten");

        await group.StopAsync("s1");
        var store = Path.Combine(group.Data("s1"), "store");
        Directory.Move(store, store + ".lost");
        var restored = await group.RunAsync("snapshot", "restore", "--hold-schedules",
            scratch["backup.snap"], "--data", group.Data("s1"), "--name", "s1", "--initial-cluster", group.List("s1"));
        Assert.True(restored.ExitCode == 0, restored.ToString());
        await group.StartAsync("s1");

        // Twice, so that the second Job starts from the agent's state after the first.
        await CompleteAsync(group, "after");
        await CompleteAsync(group, "later");
        Assert.DoesNotContain("forgotten", await group.OkAsync("s1", "get", "jobs"));
        await watcher.WaitForLineAsync("later");

        await group.OkAsync("s1", "workflow", "run", "held");
        await Eventually.BecomesAsync(
            () => group.OkAsync("s1", "get", "workflowruns"), runs => runs.Contains("schedules are held"));
        Assert.Contains("warning schedules: all CronJobs and Workflows are held", await group.DoctorAsync("s1"));
        await group.OkAsync("s1", "delete", "configmap", "controlplane-schedule-hold", "-n", "kube-system");
        Assert.Contains("ok      schedules", await group.DoctorAsync("s1"));
        await Eventually.BecomesAsync(
            () => group.OkAsync("s1", "get", "workflowruns"), runs => runs.Contains("Succeeded"));

        // The same applies after force-new-cluster on a surviving member.
        await group.StopAsync("s1");
        var forced = await group.RunAsync(
            "member", "force-new-cluster", "--data", group.Data("s1"), "--name", "s1", "--yes-i-accept-data-loss");
        Assert.True(forced.ExitCode == 0, forced.ToString());
        await group.StartAsync("s1");
        await CompleteAsync(group, "alone");
        await watcher.WaitForLineAsync("alone");
    }

    /// <summary>Creates a Job and waits until a node has run it.</summary>
    private static async Task CompleteAsync(Operator group, string job)
    {
        await group.ApplyAsync("s1", $"apiVersion: batch/v1\nkind: Job\nmetadata: {{name: {job}}}\nspec: {{template: "
            + $"{{spec: {{restartPolicy: Never, containers: [{{name: c, image: i, command: [\"true\"]}}]}}}}}}\n");
        await Eventually.BecomesAsync(
            () => group.OkAsync("s1", "get", "jobs", job), state => state.Contains("Complete"));
    }
}
