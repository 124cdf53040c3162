using System.Text.Json.Nodes;
using ControlPlane.Harness;
using Microsoft.AspNetCore.SignalR.Client;

namespace ControlPlane.Conformance.Monitoring;

/// <summary>Follows one Deployment through the traces, metrics and logs of a real server and agent.</summary>
public sealed class ObservabilityTests
{
    private const string Manifest = """
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: web}
        spec:
          selector: {matchLabels: {app: web}}
          template:
            metadata: {labels: {app: web}}
            spec: {containers: [{name: c, image: none, command: [sleep, "120"]}]}
        ---
        apiVersion: v1
        kind: Pod
        metadata: {name: lost}
        spec: {nodeSelector: {zone: none}, containers: [{name: c, image: none}]}
        ---
        {apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: hunter2}}
        """;

    [SlowFact]
    public async Task An_apply_is_traced_measured_logged_and_audited()
    {
        using var scratch = new Scratch();
        await using var collector = new SpanCollector();
        var environment = new Dictionary<string, string>
        {
            ["OTEL_EXPORTER_OTLP_ENDPOINT"] = await collector.StartAsync(),
            ["OTEL_EXPORTER_OTLP_PROTOCOL"] = "http/protobuf",
            ["OTEL_BSP_SCHEDULE_DELAY"] = "200",
            ["OTEL_METRIC_EXPORT_INTERVAL"] = "200",
            ["KUBECONFIG"] = scratch["s/kubeconfig"],
        };
        var policy = Repository.Read("docs/operations/audit.md").Split("```yaml\n")[1].Split("```")[0];
        await File.WriteAllTextAsync(scratch["policy.yaml"], policy);
        await using var server = Start("server --name s --data s --listen 127.0.0.1:0 --etcd-listen 127.0.0.1:0"
            + " --dashboard-listen 127.0.0.1:0 --audit-log-path audit.log --audit-policy-file policy.yaml"
            + " --log-format json --log-level debug");
        var etcd = await server.WaitForLineAsync("export ETCDCTL_API");
        await using var agent = Start("agent --name n --data n --runtime process --kubeconfig s/kubeconfig");
        await agent.WaitForLineAsync("Ready: ");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, environment["KUBECONFIG"], scratch);

        await kubectl.OkWithInputAsync(Manifest, "apply", "--server-side", "-f", "-");
        await kubectl.OkAsync("rollout", "status", "deployment/web");
        const string Pods = "patch deployments > reconcile Deployment > reconcile ReplicaSet";
        await ShowsAsync(() => Task.FromResult(collector.Paths), "patch deployments > admission",
            "patch deployments > commit", $"{Pods} > commit", $"{Pods} > schedule Pod", $"{Pods} > start container");
        Assert.Equal(["/v1/traces"], collector.RequestedPaths.Keys);
        string[] metadata = ["get", "deployment/web", "-o", "jsonpath={.metadata.generation}{.metadata.annotations}"];
        var before = await kubectl.OkAsync(metadata);
        await kubectl.OkWithInputAsync(Manifest, "apply", "--server-side", "-f", "-");
        Assert.Equal(before, await kubectl.OkAsync(metadata));

        await ShowsAsync(() => kubectl.OkAsync("get", "--raw", "/metrics"),
            "controlplane_pending_pods{reason=\"NoMatchingNode\"} 1", "controlplane_queue_share{queue=\"default\"}",
            "etcd_disk_wal_fsync_duration_seconds_bucket", "workqueue_depth{", "reconcile_errors_total{");
        await ShowsAsync(() => kubectl.OkAsync("get", "--raw", "/api/v1/nodes/n/proxy/metrics"),
            "kubelet_running_pods 1", "{certificate=\"node\"}", "{operation_type=\"pull_image\"} 0");
        Assert.Contains("ok      certificates", await ShellAsync($"'{BinaryProcess.BinaryPath}' doctor"));

        var request = JsonNode.Parse(await server.WaitForLineAsync("\"patch /apis/apps"));
        Assert.Equal(("debug", "apiserver"), (request.Text("level"), request.Text("component")));
        Assert.True(request.TryGetTime(out _, "time") && request.Text("traceId").Length == 32, $"{request}");

        await kubectl.OkAsync("exec", "deployment/web", "--", "true");
        Assert.Contains("\netcd_server_has_leader 1", await ShellAsync($"{etcd}; etcdctl put greeting hunter2; curl -s"
            + " --cacert $ETCDCTL_CACERT --cert $ETCDCTL_CERT --key $ETCDCTL_KEY $ETCDCTL_ENDPOINTS/metrics"));
        await OpenDashboardAsync(new((await server.WaitForLineAsync("Dashboard: ")).Split(' ')[1]));
        await ShowsAsync(async () => string.Join('\n', (await ReadAuditAsync()).Split('\n')[..^1].Select(Summary)),
            "kubernetes-admin patch secrets/ db", "kubernetes-admin create pods/exec web-",
            "in-process system:apiserver create pods/binding web-", "system:node:n patch pods/status web-",
            "etcd kubernetes-admin put / put greeting", "dashboard kubernetes-admin get /");
        await ShowsAsync(ReadAuditAsync, "/live?at=%2Fqueues");
        Assert.DoesNotMatch("hunter2|aHVudGVyM", await ReadAuditAsync());
        await kubectl.OkAsync("delete", "deployment/web", "--cascade=foreground");

        Task<string> ReadAuditAsync() => File.ReadAllTextAsync(scratch["audit.log"]);

        BinaryProcess Start(string arguments) =>
            BinaryProcess.Start(BinaryProcess.BinaryPath, scratch.DirectoryPath, environment, arguments.Split(' '));

        async Task<string> ShellAsync(string script)
        {
            var finished = await BinaryProcess.RunAsync("sh", scratch.DirectoryPath, environment, ["-ec", script]);
            Assert.True(finished.ExitCode == 0, $"{finished}");
            return finished.Output;
        }
    }

    private static Task<string> ShowsAsync(Func<Task<string>> read, params string[] parts) =>
        Eventually.BecomesAsync(read, text => parts.All(text.Contains));

    private static string Summary(string line)
    {
        var entry = JsonNode.Parse(line);
        return $"{entry.Text("annotations", "controlplane.dev/via")} {entry.Text("user", "username")}"
            + $" {entry.Text("verb")} {entry.Text("objectRef", "resource")}/{entry.Text("objectRef", "subresource")}"
            + $" {entry.Text("objectRef", "name")}{entry.Text("annotations", "controlplane.dev/keys")}";
    }

    private static async Task OpenDashboardAsync(Uri link)
    {
        using var browser = new HttpClient { BaseAddress = link };
        using var login = await browser.PostAsync("/login", new StringContent(link.Fragment[1..]));
        browser.DefaultRequestHeaders.Authorization = new("Bearer", await login.Content.ReadAsStringAsync());
        using var page = await browser.GetAsync("/live?at=/", HttpCompletionOption.ResponseHeadersRead);
        page.EnsureSuccessStatusCode();

        await using var hub = new HubConnectionBuilder().WithUrl(new Uri(link, "/hubs/page"),
            options => options.Headers["Authorization"] = $"{browser.DefaultRequestHeaders.Authorization}").Build();
        await hub.StartAsync();
        await hub.StreamAsync<JsonNode>("Follow", "/live", "/queues", "").FirstAsync();
    }
}
