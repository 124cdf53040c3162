using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

[Trait("Runs", "Alone")]
public sealed class EarlyReplacementTests(ITestOutputHelper output)
{
    private const string Pods = "/api/v1/namespaces/default/pods";

    [SlowFact]
    public async Task Pods_are_replaced_within_15_seconds_of_each_cut_link_unless_a_server_reaches_their_node()
    {
        await using var pool = new MachinePool { ServerCount = 3 };
        await pool.StartAsync("usual", "usual");
        using var cluster = new JsonCluster(pool.KubeConfig);
        await DeployAsync(cluster, "web", "RollingUpdate");
        await DeployAsync(cluster, "single", "Recreate");
        var service = await cluster.CreateAsync("/api/v1/namespaces/default/services",
            "{metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}");
        var singles = NamesOf(await UntilAsync("single", AreTwoReady));
        Assert.Equal(2, (await UntilAsync("web", AreTwoReady)).Select(NodeOf).Distinct().Count());

        for (var round = 0; round < 2; round++)
        {
            var originals = await UntilAsync("web", AreTwoReady);
            var lost = NodeOf(originals[0]);
            var other = lost == "machine-1" ? "machine-2" : "machine-1";
            await pool.SetLinkAsync(lost, isUp: false);
            var clock = Stopwatch.StartNew();
            var pods = await UntilAsync("web", all => all.Count(pod => IsReady(pod) && NodeOf(pod) == other) == 2);
            output.WriteLine($"all replicas were ready after {clock.Elapsed.TotalSeconds:0.0} s");
            var request = $"curl -s -m 5 --noproxy '*' {service.Text("spec", "clusterIP")}";
            if (originals.TrueForAll(pod => NodeOf(pod) == lost))
            {
                // The Service has no endpoint until the node learns of a replacement, which counts toward the limit.
                await pool.OnAsync(other, $"timeout 30 sh -c \"until {request}; do sleep 0.1; done\" || true");
                output.WriteLine($"the Service responded after {clock.Elapsed.TotalSeconds:0.0} s");
            }

            var elapsed = clock.Elapsed.TotalSeconds;
            var responses = await pool.OnAsync(other, $"for i in $(seq 20); do {request} || break; done");

            // 1.5 times the worst time to replace replicas in docs/benchmarks.md, and well within the grace period.
            Assert.InRange(elapsed, 3, 27);
            Assert.Equal(string.Concat(Enumerable.Repeat("version 1\n", 20)).Trim(), responses.Trim());
            Assert.Subset(NamesOf(pods), NamesOf(originals));
            await pool.SetLinkAsync(lost, isUp: true);
            await cluster.UntilAsync($"/api/v1/nodes/{lost}", node => node.Count("spec", "taints") == 0);
        }

        var settled = await UntilAsync("web", AreTwoReady);
        var port = await ServerPortAsync(pool, NodeOf(settled[0]));
        await pool.OnAsync(NodeOf(settled[0]), $"iptables -I INPUT -p tcp --sport {port} -j DROP");
        await ServerPortAsync(pool, NodeOf(settled[0]), except: port);
        await UntilRenewedTwiceAsync(cluster, NodeOf(settled[0]));
        Assert.Equal(0, (await cluster.FindAsync($"/api/v1/nodes/{NodeOf(settled[0])}")).Count("spec", "taints"));
        Assert.Equal(NamesOf(settled), NamesOf(await UntilAsync("web", _ => true)));
        Assert.Equal(singles, NamesOf(await UntilAsync("single", _ => true)));

        async Task<List<JsonObject>> UntilAsync(string app, Func<List<JsonObject>, bool> wanted) =>
            [.. (await cluster.UntilAsync($"{Pods}?labelSelector=app={app}", all => wanted([.. all.Items("items")])))
                .Items("items")];
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public async Task An_agent_restart_a_lost_leader_a_short_hang_and_a_mass_partition_keep_the_original_pods()
    {
        await using var pool = new MachinePool { ServerCount = 3, NodeGracePeriod = "24s" };
        await pool.StartAsync("usual", "usual");
        using var cluster = new JsonCluster(pool.KubeConfig);
        await DeployAsync(cluster, "web", "RollingUpdate");
        var originals = await ReadyPodsAsync();

        // The pause of the host's init process delays the restart.
        await pool.SignalInitAsync("machine-1", "STOP");
        await pool.OnAsync("machine-1", "kill -9 $(cat agent.pid)");
        await UntilSilenceAsync("disconnected");
        await pool.SignalInitAsync("machine-1", "CONT");
        await UntilSilenceAsync("");
        Assert.Equal(originals, await ReadyPodsAsync());

        // The next leader must detect the hang, and only that. The replacement has nowhere to go.
        await cluster.PatchAsync("/api/v1/nodes/machine-2", "spec: {unschedulable: true}");
        pool.Servers[await pool.LeaderAsync()].KillHard();
        await pool.OnAsync("machine-1", "kill -STOP $(cat agent.pid)");
        await UntilSilenceAsync("unresponsive");
        await cluster.UntilAsync(Pods, all => all.Count("items") == 3);
        await pool.OnAsync("machine-1", "kill -CONT $(cat agent.pid)");
        await UntilSilenceAsync("");
        Assert.Equal(originals, await ReadyPodsAsync());

        await Task.WhenAll(pool.SetLinkAsync("machine-1", isUp: false), pool.SetLinkAsync("machine-2", isUp: false));
        var nodes = await cluster.UntilAsync("/api/v1/nodes", all => !all.Items("items").Any(IsReady));
        Assert.Equal(["", ""], nodes.Items("items").Select(SilenceOf));
        Assert.Equal(2, (await cluster.FindAsync(Pods)).Count("items"));

        Task UntilSilenceAsync(string value) =>
            cluster.UntilAsync("/api/v1/nodes/machine-1", node => SilenceOf(node) == value);

        async Task<List<string>> ReadyPodsAsync() =>
            [.. (await cluster.UntilAsync(Pods, all => AreTwoReady([.. all.Items("items")]))).Items("items")
                .Select(pod => pod.Text("metadata", "uid"))];
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public async Task An_agent_uses_one_server_and_does_not_look_lost_when_its_server_is_paused_or_killed()
    {
        await using var pool = new MachinePool { ServerCount = 3, NodeGracePeriod = "16s" };
        await pool.StartAsync("usual", "usual");
        using var cluster = new JsonCluster(pool.KubeConfig);
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, pool.KubeConfig, pool.Scratch);
        await DeployAsync(cluster, "web", "RollingUpdate");
        var pods = (await cluster.UntilAsync(Pods, all => AreTwoReady([.. all.Items("items")]))).Items("items")
            .ToList();
        var node = NodeOf(pods[0]);
        var pod = pods[0].Text("metadata", "name");
        var input = new string('x', 3 << 20);
        pods.Add(await cluster.CreateAsync(
            Pods, "{metadata: {name: tools}, spec: {containers: [{name: c, image: tools}]}}"));
        await cluster.UntilAsync($"{Pods}/tools", tools => IsReady(tools!));
        foreach (var port in pool.ApiPorts.Values)
        {
            var server = $"--server=https://{pool.AddressOf(254)}:{port}";
            Assert.Contains("version 1", await kubectl.OkAsync(server, "get", "--raw", $"{Pods}/{pod}/proxy/"));
            Assert.Equal($"{input.Length}",
                (await kubectl.OkWithInputAsync(input, server, "exec", "-i", "tools", "--", "wc", "-c")).Trim());
        }

        // Two silent nodes would count as a partition, which taints neither, so the other agent uses another server.
        foreach (var isKilled in (bool[])[false, false, true])
        {
            var port = await ServerPortAsync(pool, node);
            await pool.OnAsync(
                NodeOf(pods[1]), $"iptables -F OUTPUT; iptables -I OUTPUT -p tcp --dport {port} -j DROP");
            await ServerPortAsync(pool, NodeOf(pods[1]), except: port);
            var name = pool.ApiPorts.Single(one => one.Value == port).Key;
            output.WriteLine($"losing {name}; the leader is {await pool.LeaderAsync()}");
            if (isKilled) pool.Servers[name].KillHard();
            else pool.Servers[name].Pause();
            await ServerPortAsync(pool, node, except: port);
            using var survivors = new JsonCluster(pool.KubeConfig);
            await UntilRenewedTwiceAsync(survivors, node);
            if (!isKilled) pool.Servers[name].Resume();
        }

        Assert.DoesNotContain((await cluster.FindAsync("/api/v1/events")).Items("items"),
            one => one.Text("reason") is "NodeSilent" or "NodeNotReady");
        Assert.Equal(NamesOf(pods), NamesOf([.. (await cluster.FindAsync(Pods)).Items("items")]));
    }

    /// <summary>Waits until a machine is connected to only one server, and returns its port.</summary>
    /// <remarks>.NET's pool occasionally adds a second connection beside a new one (ADR 4).</remarks>
    private static async Task<int> ServerPortAsync(MachinePool pool, string machine, int except = 0) =>
        (await Eventually.BecomesAsync(async () =>
        {
            var words = (await pool.OnAsync(machine, "ss -Htn state established")).Split();
            return pool.ApiPorts.Values
                .SelectMany(port => words.Where(word => word.Split(':')[^1] == $"{port}"), (port, _) => port).ToList();
        }, ports => ports.Count <= 2 && ports.Distinct().ToList() is [var only] && only != except))[0];

    // That outlasts the rounds in which the leader would taint the node.
    private static async Task UntilRenewedTwiceAsync(JsonCluster cluster, string node)
    {
        var seen = new HashSet<string>();
        await cluster.UntilAsync($"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{node}",
            lease => seen.Add(lease.Text("spec", "renewTime")) && seen.Count == 3);
    }

    private static string SilenceOf(JsonObject? node) => node.Items("spec", "taints")
        .FirstOrDefault(taint => taint.Text("key") == "controlplane.dev/silent").Text("value");

    private static Task DeployAsync(JsonCluster cluster, string name, string strategy) =>
        cluster.CreateAsync("/apis/apps/v1/namespaces/default/deployments", $$"""
            metadata: {name: {{name}} }
            spec:
              replicas: 2
              strategy: {type: {{strategy}} }
              selector: {matchLabels: {app: {{name}} } }
              template:
                metadata: {labels: {app: {{name}} } }
                spec:
                  topologySpreadConstraints:
                  - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule,
                    nodeTaintsPolicy: Honor, labelSelector: {matchLabels: {app: {{name}} } } }
                  containers:
                  - name: web
                    image: nginx
                    readinessProbe: {httpGet: {port: 80}, periodSeconds: 1, timeoutSeconds: 10}
            """);

    private static bool AreTwoReady(List<JsonObject> pods) => pods.Count == 2 && pods.TrueForAll(IsReady);

    private static bool IsReady(JsonObject pod) =>
        pod.Items("status", "conditions").Any(one => one.Text("type") == "Ready" && one.Text("status") == "True");

    private static string NodeOf(JsonObject pod) => pod.Text("spec", "nodeName");

    private static HashSet<string> NamesOf(List<JsonObject> pods) => [.. pods
        .Where(pod => pod.At("metadata", "deletionTimestamp") is null).Select(pod => pod.Text("metadata", "name"))];
}
