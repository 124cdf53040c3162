using System.Globalization;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Tenants;

/// <summary>
/// Real frameworks in one cluster, each with its own ServiceAccount and queue. ZooKeeper and the Buildbot master keep
/// running while the jobs take turns.
/// </summary>
[Trait("Suite", "Long")]
[Trait("Part", "tenants")]
public sealed partial class TenantTests(TenantCluster cluster, ITestOutputHelper output)
    : IClassFixture<TenantCluster>, IAsyncDisposable
{
    private const string Sums = "sums: {0=150015000, 1=149995000, 2=150005000}";
    private const string Jobs = "manifests/tenants/jobs", Inputs = "tests/ControlPlane.Conformance/Tenants";

    private Kubectl? _kubectl;
    private string _tenant = "";

    public async ValueTask DisposeAsync()
    {
        if (_kubectl is null) return;
        if (TestContext.Current.TestState?.Result == TestResult.Failed) await DescribeAsync();
        foreach (var manifest in _applied)
        {
            await _kubectl.OkWithInputAsync(manifest, "delete", "--wait=false", "-f", "-");
        }

        await UntilGoneAsync("namespaces hdfs galera memcached backlog --ignore-not-found");
    }

    [SlowFact]
    public async Task Spark_in_cluster_mode_shuffles_between_two_executors()
    {
        await ConnectAsync("spark");
        await RunJobAsync("spark-cluster", Repository.Read($"{Jobs}/spark-cluster.yaml"));
        await CheckSparkAsync(await LogOfSucceededAsync("spark-cluster-driver"), "recomputed: false");
    }

    [SlowFact]
    public async Task Spark_in_client_mode_shuffles_between_two_executors()
    {
        await ConnectAsync("spark");
        var log = await RunJobAsync("spark-client", Repository.Read($"{Jobs}/spark-client.yaml"));
        await CheckSparkAsync(log, "recomputed: false");
    }

    [SlowFact]
    public async Task A_production_Deployment_preempts_a_Spark_executor_and_the_job_still_finishes()
    {
        await ConnectAsync("spark");

        // Each of the three nodes fits one pod of this size, and two executors and two replicas ask for it.
        var cores = await OkAsync("get node machine-1 -o jsonpath={.status.capacity.cpu}");
        var cpu = $"{int.Parse(cores, CultureInfo.InvariantCulture) * 750}m";
        await RunJobAsync("spark-preempted", Repository.Read($"{Jobs}/spark-cluster.yaml")
            .Replace("spark-cluster", "spark-preempted")
            .Replace("        - spark-submit", $"""
                        - spark-submit
                        - --conf=spark.kubernetes.executor.request.cores={cpu}
                        - --conf=spark.sums.awaitExecutorLoss=true
                """));
        await UntilAsync("logs spark-preempted-driver", "waiting for the loss of an executor");
        await UntilQueueRunsAsync(3);

        await _kubectl!.OkAsync("apply", "-f", Path.Combine(Repository.Root, Inputs, "shop.yaml"));
        try
        {
            await OkAsync($"set resources deployment/shop -n production --requests=cpu={cpu}");
            await OkAsync("scale deployment/shop -n production --replicas=2");
            await CheckSparkAsync(await LogOfSucceededAsync("spark-preempted-driver"), "recomputed: true");
            await UntilAsync("get deployment/shop -n production", "2/2");
            var events = await OkAsync("get events --all-namespaces --field-selector reason=Preempted --no-headers");
            output.WriteLine(events);
            Assert.Matches("^spark .*-exec-[12] .*queue \"production\"", Assert.Single(Lines(events)));
        }
        finally
        {
            await OkAsync("delete deployment/shop -n production --cascade=foreground");
        }
    }

    [SlowFact]
    public async Task Flink_starts_its_own_TaskManager_and_sums_a_stream()
    {
        await ConnectAsync("flink");
        await RunJobAsync("flink", Repository.Read($"{Jobs}/flink.yaml"));
        await UntilQueueRunsAsync(2);
        var log = await UntilAsync("logs deployment/sums", "sums: {");
        Assert.Contains(Sums, log);
        AssertAuthorized(log);
        await OkAsync("delete deployment/sums");
        await UntilGoneAsync("pods,services,configmaps -l app=sums");
    }

    [SlowFact]
    public async Task Buildbot_runs_each_build_in_a_new_pod()
    {
        const string ListBuilds = """
            import sqlite3
            for row in sqlite3.connect("state.sqlite").execute('''
                select number, results, value from builds left join build_properties on buildid = id and name = 'sum'
                where results is not null'''):
                print("build %s: result %s, sum %s" % row)
            """;
        await ConnectAsync("buildbot");
        await UntilAsync("logs deployment/master", "BuildMaster is running");
        await UntilQueueRunsAsync(1);
        for (var number = 1; number <= 2; number++)
        {
            await OkAsync("exec deployment/master -- "
                + "buildbot sendchange --master 127.0.0.1:9999 --auth change:changepw --who me");
            var builds = await UntilAsync("exec deployment/master -- python3 -c", $"build {number}:", ListBuilds);
            Assert.Contains($"build {number}: result 0, sum \"5050\"", builds);
            await UntilGoneAsync("pods -l app!=master");
        }

        AssertAuthorized(await OkAsync("logs deployment/master"));
    }

    [SlowFact]
    public async Task ZooKeeper_on_three_nodes_keeps_a_value_when_its_leader_and_then_all_pods_are_deleted()
    {
        const string Client = "java org.apache.zookeeper.ZooKeeperMain";
        await ConnectAsync("zookeeper");
        var leader = await ZooKeeperLeaderAsync();
        await UntilQueueRunsAsync(3);
        Assert.Distinct((await OkAsync("get pods -o jsonpath={.items[*].spec.nodeName}")).Split(' '));
        await OkAsync($"exec {leader} -- {Client} create /key durable-value");
        foreach (var victims in (string[])[leader, "--all"])
        {
            await OkAsync($"delete pods {victims}");
            leader = await ZooKeeperLeaderAsync();
            Assert.Contains("durable-value", await OkAsync($"exec {leader} -- {Client} get /key"));
        }
    }

    [SlowFact]
    public async Task The_13_API_calls_of_the_Jenkins_plugin_work_with_fabric8()
    {
        await ConnectAsync("jenkins");
        var log = await RunJobAsync("jenkins-calls", Repository.Read($"{Inputs}/jenkins-calls.yaml"));
        Assert.Equal(13, Lines(log).Count(line => line.StartsWith("ok ", StringComparison.Ordinal)));
        await UntilGoneAsync("persistentvolumeclaims");
    }

    private static string[] Lines(string text) => text.Split('\n', StringSplitOptions.RemoveEmptyEntries);

    // Frameworks log some 403 responses and continue, for example during cleanup.
    private static void AssertAuthorized(string log) => Assert.False(log.Contains("is forbidden"), log);

    private async Task DescribeAsync()
    {
        output.WriteLine(await PollAsync("get queues,pods --all-namespaces -o wide"));
        output.WriteLine(await PollAsync("events"));
        foreach (var pod in Lines(await PollAsync("get pods -o name")))
        {
            output.WriteLine($"{pod}:\n{await PollAsync($"logs {pod} --tail=60")}");
        }
    }

    private async Task ConnectAsync(string tenant)
    {
        _tenant = tenant;
        _kubectl = await cluster.ConnectAsync();
    }

    private async Task CheckSparkAsync(string driverLog, string recomputed)
    {
        Assert.Contains(Sums, driverLog);
        Assert.Contains("executors: 2", Lines(driverLog));
        Assert.Contains(recomputed, driverLog);
        await UntilGoneAsync("pods -l spark-role=executor");
    }

    /// <summary>Waits until all three members serve, and returns the leader's pod.</summary>
    private async Task<string> ZooKeeperLeaderAsync()
    {
        const string ListModes =
            "for i in 0 1 2; do echo srvr | nc -w 5 zookeeper-$i.zookeeper 2181 | sed -n 's/^Mode: //p'; done";
        var modes = await Eventually.BecomesAsync(() => PollAsync("exec zookeeper-0 -- sh -c", ListModes),
            text => Lines(text).Order().ToArray() is ["follower", "follower", "leader"]);
        await UntilAsync("get statefulset/zookeeper", "3/3");
        return $"zookeeper-{Array.IndexOf(Lines(modes), "leader")}";
    }

    /// <returns>The log of the Job's pod, which must succeed.</returns>
    private async Task<string> RunJobAsync(string name, string manifest)
    {
        await _kubectl!.OkWithInputAsync(manifest, "apply", "--warnings-as-errors", "-f", "-");
        var pod = await UntilAsync($"get pods -l job-name={name} -o jsonpath={{.items[*].metadata.name}}", name);
        return await LogOfSucceededAsync(pod);
    }

    private async Task<string> LogOfSucceededAsync(string pod)
    {
        Assert.Equal("Succeeded", await Eventually.BecomesAsync(
            () => PollAsync($"get pod {pod} -o jsonpath={{.status.phase}}"),
            phase => phase is "Succeeded" or "Failed"));
        var log = await OkAsync($"logs {pod}");
        AssertAuthorized(log);
        return log;
    }

    private Task<string> UntilQueueRunsAsync(int pods) => Eventually.BecomesAsync(
        () => PollAsync($"get queue {_tenant} -o jsonpath={{.status.used.pods}}"), count => count == $"{pods}");

    private Task<string> UntilGoneAsync(string objects) =>
        Eventually.BecomesAsync(() => PollAsync($"get {objects} -o name"), names => names.Length == 0);

    private Task<string> UntilAsync(string command, string expected, params string[] arguments) =>
        Eventually.BecomesAsync(() => PollAsync(command, arguments), text => text.Contains(expected));

    private Task<string> OkAsync(string command, params string[] arguments) =>
        _kubectl!.OkAsync(["-n", _tenant, .. command.Split(' '), .. arguments]);

    /// <returns>The output of kubectl in the tenant's namespace, or its error.</returns>
    private async Task<string> PollAsync(string command, params string[] arguments)
    {
        var result = await _kubectl!.RunAsync(["-n", _tenant, .. command.Split(' '), .. arguments]);
        return result.ExitCode == 0 ? result.Output : result.Error;
    }
}
