using ControlPlane.Harness;

namespace ControlPlane.Conformance.Operations;

/// <summary>Pauses and then kills the leader of three real servers while Jobs are running.</summary>
public sealed class FailoverTests
{
    private const int JobCount = 40;

    [SlowFact]
    public async Task A_leader_survives_a_pause_and_killing_it_loses_no_acknowledged_job()
    {
        using var scratch = new Scratch();
        await using var group = await ServerGroup.StartAsync(scratch, 3);
        var leader = await group.LeaderAsync();
        // The agent is given only the server that will be killed, so it must discover the others.
        group.StartAgent(leader, "--simulated-nodes", "5", "--simulated-run-seconds", "2");
        await group.Agent!.WaitForLineAsync("Ready: ");
        var survivor = (leader + 1) % 3;
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, group.KubeConfig(survivor), scratch);
        await using var watch = kubectl.Start("get", "jobs", "-w", "-o", "name");

        await kubectl.OkWithInputAsync(Jobs(0, JobCount / 2), "create", "-f", "-");

        // Longer than the election timeout. A shell ends the pause, because this process may be too busy.
        var id = group.Server(leader).Id;
        await BinaryProcess.RunAsync(
            "sh", scratch.DirectoryPath, null, ["-c", $"kill -STOP {id}; sleep 1.3; kill -CONT {id}"]);
        Assert.Equal(leader, await group.LeaderAsync());

        await group.KillAsync(leader);
        await kubectl.OkWithInputAsync(Jobs(JobCount / 2, JobCount), "create", "-f", "-");

        var names = await kubectl.OkAsync("get", "jobs", "-o", "name");
        Assert.Equal(JobCount, names.Split('\n', StringSplitOptions.RemoveEmptyEntries).Length);
        await kubectl.OkAsync("wait", "--for=condition=complete", "jobs", "--all");
        // The watch on the survivor continued through the leader change.
        await watch.WaitForLineAsync($"job.batch/j{JobCount - 1}");

        group.Start(leader);
        await group.Server(leader).WaitForLineAsync("Ready: ");
        var returned = await Kubectl.FindAsync(Kubectl.Newest, group.KubeConfig(leader), scratch);
        Assert.Equal(names, await returned.OkAsync("get", "jobs", "-o", "name"));
    }

    private static string Jobs(int from, int to) =>
        string.Join("---\n", Enumerable.Range(from, to - from).Select(number =>
        $"apiVersion: batch/v1\nkind: Job\nmetadata: {{name: j{number}}}\nspec: {{template: {{spec: {{restartPolicy: "
            + $"Never, containers: [{{name: c, image: i, command: [\"true\"]}}]}}}}}}\n"));
}
