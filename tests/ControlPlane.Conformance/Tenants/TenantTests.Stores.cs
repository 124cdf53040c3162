using System.Globalization;
using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Tenants;

// The data stores. Each test applies its own, which is deleted afterward.
public sealed partial class TenantTests
{
    private readonly Stack<string> _applied = [];

    [SlowFact]
    public async Task Spark_reads_and_writes_HDFS_while_a_DataNode_is_replaced_and_another_team_has_a_backlog()
    {
        const string InNameNode = "exec -n hdfs namenode-0 --", Shell = "java org.apache.hadoop.fs.FsShell";
        const string Report = $"{InNameNode} java org.apache.hadoop.hdfs.tools.DFSAdmin -report -live";
        const string Driver = "spark-hdfs-driver";
        await ConnectAsync("hdfs");
        await ApplyScaledAsync(Repository.Read("manifests/tenants/hdfs.yaml"));
        await UntilAsync("get statefulset/datanode", "3/3");
        await UntilAsync(Report, "Live datanodes (3)");
        await OkAsync($"{InNameNode} sh -ec", $"seq 30000 | {Shell} -put - /numbers; {Shell} -chown root /");
        await FillClusterAsync(queue: "backlog");

        await ConnectAsync("spark");
        await RunJobAsync("spark-hdfs", Repository.Read($"{Jobs}/spark-cluster.yaml")
            .Replace("spark-cluster", "spark-hdfs").Replace("SparkSums", "HdfsSums"));
        await UntilAsync($"logs {Driver}", "finished round 1");
        await OkAsync("delete -n hdfs pod/datanode-1");
        await UntilAsync("get -n hdfs pod/datanode-1", "1/1");
        var address = await OkAsync("get -n hdfs pod/datanode-1 -o jsonpath={.status.podIP}");
        await UntilAsync(Report, $"Name: {address}:");
        await OkAsync($"{InNameNode} {Shell} -touchz /stop");

        var rounds = ValuesAfter("finished round ", await LogOfSucceededAsync(Driver));
        output.WriteLine($"{rounds.Count} rounds");
        var expected = rounds.SelectMany(_ => (string[])["(0,150015000)", "(1,149995000)", "(2,150005000)"]);
        Assert.Equal(expected, Lines(await OkAsync($"{InNameNode} {Shell} -cat /sums/*/part-*")));
        Assert.Contains("Pending", await OkAsync("get -n backlog pods"));
        await UntilGoneAsync("pods -l spark-role=executor");
    }

    [SlowFact]
    public async Task Galera_keeps_every_acknowledged_row_through_a_rolling_restart_in_a_full_queue()
    {
        const string ListMembers = "get pods -l app=galera -o jsonpath={.items[*].metadata.uid}";
        await ConnectAsync("galera");
        await ApplyScaledAsync(Repository.Read("manifests/tenants/galera.yaml"));
        await UntilAsync("get statefulset/galera", "3/3");
        await OkAsync("exec galera-0 -- mariadb -e", """
            create database shop; create table shop.orders (id int primary key);
            grant all on shop.* to shop@'%.writer.galera.svc.cluster.local' identified by 'secret'
            """);
        await ApplyScaledAsync(Repository.Read($"{Inputs}/galera-writer.yaml"));
        await UntilAsync("logs writer", "acknowledged");
        await FillClusterAsync(queue: "galera");

        var former = (await OkAsync(ListMembers)).Split(' ');
        await OkAsync("rollout restart statefulset/galera");
        await Eventually.BecomesAsync(
            () => OkAsync(ListMembers), members => members.Split(' ').Except(former).Count() == 3);
        await UntilAsync("get pod/galera-0", "1/1");
        var earlier = ValuesAfter("acknowledged ", await OkAsync("logs writer")).Count;
        await Eventually.BecomesAsync(
            () => OkAsync("logs writer"), log => ValuesAfter("acknowledged ", log).Count > earlier);
        await OkAsync("exec writer -- touch /tmp/stop");

        var acknowledged = ValuesAfter("acknowledged ", await LogOfSucceededAsync("writer"));
        output.WriteLine($"{acknowledged.Count} of {acknowledged[^1]} inserts were acknowledged");
        for (var member = 0; member < 3; member++) await AssertRowsAsync(member);
        Assert.Contains("Pending", await OkAsync("get -n backlog pods"));

        // After an orderly stop, the last member starts the group again.
        await OkAsync("scale statefulset/galera --replicas=1");
        await UntilGoneAsync("pods galera-1 galera-2 --ignore-not-found");
        await OkAsync("delete pod/galera-0");
        await UntilAsync("get pod/galera-0", "1/1");
        await AssertRowsAsync(member: 0);

        async Task AssertRowsAsync(int member)
        {
            const string Query = "set wsrep_sync_wait = 1; select id from shop.orders";
            Assert.Empty(acknowledged.Except(Lines(await OkAsync($"exec galera-{member} -- mariadb -Ne", Query))));
        }
    }

    [SlowFact]
    public async Task Each_Memcached_server_stores_a_value()
    {
        const string AddAndGet = """
            exec 3<>/dev/tcp/$0.memcached.memcached/11211
            printf 'add key 0 0 11\r\n%s\r\nget key\r\nquit\r\n' $0 >&3; cat <&3
            """;
        await ConnectAsync("memcached");
        await ApplyScaledAsync(Repository.Read("manifests/tenants/memcached.yaml"));
        await UntilQueueRunsAsync(3);
        foreach (var server in (string[])["memcached-0", "memcached-1", "memcached-2"])
        {
            Assert.Contains(server, await UntilAsync("exec memcached-0 -- bash -ec", "VALUE key", AddAndGet, server));
        }
    }

    private static List<string> ValuesAfter(string prefix, string log) =>
        [.. Lines(log).Where(line => line.StartsWith(prefix)).Select(line => line[prefix.Length..])];

    /// <summary>Applies a manifest in which 100m of CPU stands for a fifth of a node.</summary>
    private async Task ApplyScaledAsync(string manifest)
    {
        var capacity = await OkAsync("get node machine-1 -o jsonpath={.status.capacity.cpu}");
        var factor = 2 * int.Parse(capacity, CultureInfo.InvariantCulture);
        var scaled = CpuMilli().Replace(
            manifest, milli => $"{int.Parse(milli.Value, CultureInfo.InvariantCulture) * factor}");
        await _kubectl!.OkWithInputAsync(scaled, "apply", "--warnings-as-errors", "-f", "-");
        _applied.Push(scaled);
    }

    private async Task FillClusterAsync(string queue)
    {
        await ApplyScaledAsync(Repository.Read($"{Inputs}/backlog.yaml").Replace("queue: backlog", $"queue: {queue}"));
        await UntilAsync("get -n backlog pods -o jsonpath={.items[*].status.conditions[*].reason}", "Unschedulable");
    }

    [GeneratedRegex("(?<=cpu: )[0-9]+(?=m)")]
    private static partial Regex CpuMilli();
}
