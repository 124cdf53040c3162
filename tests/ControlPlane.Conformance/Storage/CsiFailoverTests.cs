using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Storage;

public sealed class CsiFailoverTests
{
    private const string Space = "/api/v1/namespaces/default", Database = $"{Space}/pods/db-0";

    [SlowFact]
    public async Task PostgreSQL_moves_off_a_fenced_node_with_every_acknowledged_row()
    {
        TestDriver.RequireTools();
        var manifest = PostgresPod.Manifest("disks").Replace("runAsGroup: 65534", "runAsGroup: 65534, fsGroup: 65534")
            .Replace("initdb -NU", "initdb -U");
        await using var pool = new MachinePool { NodeGracePeriod = "8s" };
        pool.Registry.Add("library/host", HostImage.Build());
        await pool.StartAsync("usual", "usual", "usual");
        using var api = new JsonCluster(pool.KubeConfig);
        var directory = pool.Scratch.DirectoryPath;
        await using var sidecars = await TestDriver.StartControllerAsync(api, pool.KubeConfig, directory);
        await Task.WhenAll(Enumerable.Range(1, 3).Select(number => TestDriver.StartNodeAsync(api, $"{Space}/pods",
            "host", $"machine-{number}", pool.Scratch[$"machine-{number}/kubelet"], directory)));
        await api.PatchAsync(
            $"{TestDriver.StorageApi}/csidrivers/disk.test", "spec: {serviceAccountTokenInSecrets: true}");
        await api.CreateAsync("/apis/apps/v1/namespaces/default/statefulsets", manifest);
        var old = await UntilReadyAsync(except: "");
        Assert.Equal("", await QueryAsync(old, "create table t (n int)"));

        // Field 7 has the secrets, and field 8 the volume context.
        var publish = File.ReadLines($"{directory}/{old}.calls").First(call => call.StartsWith("NodePublishVolume"));
        Assert.Matches(@"7=\{1=\S*serviceAccount\.tokens", publish);
        Assert.DoesNotMatch(@"8=\{1=\S*serviceAccount\.tokens", publish);

        // A new agent must know the mounts that it did not make.
        await pool.OnAsync(old, "kill -9 $(cat agent.pid)");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, pool.KubeConfig, pool.Scratch);
        await Eventually.BecomesAsync(() => kubectl.RunAsync("get", "--raw", $"/api/v1/nodes/{old}/proxy/metrics"),
            page => page.Output.Contains("persistentvolumeclaim=\"data-db-0\"} 300"));

        // A client on the old node keeps writing until the disk is taken away.
        var acknowledged = 0;
        var writer = Eventually.BecomesAsync(
            async () => await QueryAsync(old, $"insert into t values ({acknowledged + 1})") is { Length: > 0 } error
                ? error : $"{++acknowledged}",
            result => result != $"{acknowledged}");
        await pool.SetLinkAsync(old, isUp: false);
        await api.UntilAsync($"/api/v1/nodes/{old}", node => $"{node.At("spec")}".Contains("unreachable"));

        // Not even deleting the pod by force releases the volume.
        await api.DeleteAsync($"{Database}?gracePeriodSeconds=0");
        await api.UntilAsync($"{Space}/events", events => $"{events}".Contains($"kubectl taint node {old} "));
        Assert.False(writer.IsCompleted);
        await kubectl.OkAsync("taint", "node", old, "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute");

        var next = await UntilReadyAsync(except: old);
        Assert.Matches("Input/output error|Read-only file system", await writer);
        Assert.NotEqual("", await QueryAsync(old, "insert into t values (0)"));
        Assert.InRange(acknowledged, 5, int.MaxValue);
        Assert.Equal($"{acknowledged}\n", await QueryAsync(next, $"select count(*) from t where n <= {acknowledged}"));
        Assert.Equal($"attach data-db-0 {old}\ndetach data-db-0 {old}\nattach data-db-0 {next}\n", sidecars.Output);

        await pool.SetLinkAsync(old, isUp: true);
        await api.UntilAsync($"/api/v1/nodes/{old}", node => node.Count("status", "volumesInUse") == 0);
        Assert.Equal("", await pool.OnAsync(old, "pgrep -x postgres -r D,R,S; grep kubernetes.io /proc/self/mounts"));
        TestContext.Current.TestOutputHelper?.WriteLine($"{acknowledged} rows, then {await writer}");

        Task<string> QueryAsync(string machine, string sql) => pool.OnAsync(machine,
            $"cd pods/*/tmp/postgres 2>&1 && psql -h /proc/self/cwd -U postgres -qAtc '{sql}' 2>&1");

        async Task<string> UntilReadyAsync(string except) => (await api.UntilAsync(Database, pod =>
            pod.Text("spec", "nodeName") != except
            && pod.Items("status", "containerStatuses").Any(one => one.Flag("ready") == true)))
            .Text("spec", "nodeName");
    }
}
