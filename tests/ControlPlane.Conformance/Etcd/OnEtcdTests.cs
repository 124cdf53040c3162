using ControlPlane.Harness;

namespace ControlPlane.Conformance.Etcd;

/// <summary>
/// Two real servers on an external etcd. <c>CONTROLPLANE_TEST_STORE=etcd</c> runs all other tests that way too.
/// </summary>
public sealed class OnEtcdTests
{
    [SlowFact]
    public async Task Jobs_run_on_an_external_etcd_through_its_restart_and_a_leader_crash()
    {
        if (EtcdServer.Binary is null) Assert.Skip("etcd is not on the PATH");
        using var scratch = new Scratch();
        await using var group = await ServerGroup.StartAsync(scratch, 2, onEtcd: true);
        var leader = await group.LeaderAsync();
        var survivor = 1 - leader;
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, group.KubeConfig(survivor), scratch);
        group.StartAgent(leader, "--simulated-nodes", "2", "--simulated-run-seconds", "1");
        await group.Agent!.WaitForLineAsync("Ready: ");

        await kubectl.OkWithInputAsync(Job("first"), "apply", "-f", "-");
        await kubectl.OkAsync("wait", "--for=condition=complete", "job/first");

        await group.Etcd!.KillAsync();
        await group.Etcd.StartAsync();
        await Eventually.BecomesAsync(() => kubectl.RunAsync(["apply", "-f", "-"], Job("second")),
            applied => applied.ExitCode == 0);

        // Not earlier, because a long outage of etcd ends watches.
        await using var watch = kubectl.Start("get", "jobs", "-w", "-o", "name");
        await watch.WaitForLineAsync("job.batch/second");
        await group.KillAsync(leader);
        await kubectl.OkWithInputAsync(Job("third"), "apply", "-f", "-");
        await kubectl.OkAsync("wait", "--for=condition=complete", "job/second", "job/third");

        Assert.Equal(survivor, await group.LeaderAsync());
        await watch.WaitForLineAsync("job.batch/third"); // It outlasted the leader.

        // As after an upgrade, the leader migrates what release 0.7 has stored.
        using var api = new JsonCluster(group.KubeConfig(survivor));
        await api.CreateAsync("/api/v1/persistentvolumes", """
            metadata: {name: copy, annotations: {controlplane.dev/last-copy: team claim}}
            spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /copy}}
            """);
        await api.PatchAsync("/api/v1/namespaces/kube-system/configmaps/controlplane-features",
            "data: {migrations: '0'}");
        await api.UntilAsync("/api/v1/persistentvolumes/copy",
            volume => volume.Text("spec", "persistentVolumeReclaimPolicy") == "Delete");
    }

    private static string Job(string name) =>
        $"apiVersion: batch/v1\nkind: Job\nmetadata: {{name: {name}}}\nspec: {{template: {{spec: {{restartPolicy: "
            + $"Never, containers: [{{name: c, image: i, command: [\"true\"]}}]}}}}}}\n";
}
