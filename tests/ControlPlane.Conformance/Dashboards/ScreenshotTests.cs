using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Dashboards;

/// <summary>Builds the cluster that the manual's screenshots show. <c>.ci/long.d/screenshots</c> saves them.</summary>
public sealed class ScreenshotTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Crash = "echo 'FATAL: cannot connect to ledger-db:5432: connection refused' >&2; exit 1";

    private const string Teams = """
        apiVersion: controlplane.dev/v1
        kind: Queue
        metadata: {name: research}
        spec: {limit: {cpu: 120}}
        ---
        apiVersion: v1
        kind: Namespace
        metadata: {name: payments, labels: {controlplane.dev/queue: production}}
        ---
        apiVersion: v1
        kind: Namespace
        metadata: {name: staging, labels: {controlplane.dev/queue: staging}}
        ---
        apiVersion: v1
        kind: Namespace
        metadata: {name: training, labels: {controlplane.dev/queue: research}}
        ---
        apiVersion: v1
        kind: Service
        metadata: {name: checkout, namespace: payments}
        spec: {selector: {app: checkout}, ports: [{port: 80}]}

        """;

    private const string Procfile = """
        web: busybox httpd -f -p $PORT
        worker: sh send-receipts
        """;

    private const string Worker =
        "trap exit TERM; while true; do i=$((i + 1)); echo sent the receipt for order $i; sleep 2; done";

    private readonly DevShop _shop = new(output);

    public ValueTask DisposeAsync() => _shop.DisposeAsync();

    [Fact(Explicit = true)]
    [Trait("Suite", "Long")]
    [Trait("Part", "screenshots")]
    public async Task The_pages_in_the_manual_show_apps_problems_and_queues()
    {
        await _shop.StartAsync("--simulated-nodes", "11");
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, _shop.KubeConfig, _shop.Scratch);
        _shop.Write("Procfile", Procfile);
        _shop.Write("send-receipts", Worker);
        _shop.Write("index.html", "Open");
        await _shop.DeployAsync();
        await VisitAsync(visitorCount: 1);
        await _shop.RunAsync("app config set -a shop CURRENCY=EUR");
        await VisitAsync(visitorCount: 1);
        _shop.Write("index.html", "On sale");
        await _shop.DeployAsync();
        await VisitAsync(visitorCount: 2);

        await using var browser = await Browser.OpenAsync(_shop.Server, _shop.Scratch);
        await browser.DoAsync("see Problems", "open /apps", "follow #apps .name a", "see sent the receipt",
            "find [data-chart=Latency]", "find [data-chart=Memory]", "see at that backup", "picture app");

        await kubectl.OkWithInputAsync(Teams + string.Concat(Workloads()), "apply", "-f", "-");

        // Queues' shares and the hosts' usage follow the pods by some seconds.
        await kubectl.OkAsync("wait", "queue/research", "--for=jsonpath={.status.waiting.pods}=2");
        await browser.DoAsync("open /", @"find text=/^2\d\d(\.\d+)? used$/");

        await kubectl.OkAsync("-n", "payments", "set", "env", "deployment/checkout", "LEDGER=ledger-db");
        await browser.DoAsync("open /", "see ledger-db:5432", "see see the waiting line", "see is crash-looping",
            "picture now", "open /o/apps/deployments/payments/checkout", "find #lines div", "see is crash-looping",
            "picture object", "open /packing", "see sim-00001", "picture packing");
    }

    // The charts have a step for each minute, so visitors come until the current one has ended.
    private async Task VisitAsync(int visitorCount)
    {
        var first = DateTime.UtcNow.Minute;
        await Eventually.BecomesAsync(
            () => Task.WhenAll(Enumerable.Range(0, visitorCount).Select(_ => _shop.VisitAsync("/"))),
            _ => DateTime.UtcNow.Minute != first);
    }

    // The large pods go to simulated nodes.
    private static IEnumerable<string> Workloads() =>
    [
        DeploymentOf("payments", "checkout", 1, "cpu: 100m, memory: 64Mi", Crash),
        DeploymentOf("payments", "api", 24, "cpu: 2500m, memory: 4Gi"),
        DeploymentOf("payments", "cache", 6, "cpu: 3, memory: 40Gi"),
        DeploymentOf("staging", "api", 10, "cpu: 2500m, memory: 4Gi"),
        DeploymentOf("staging", "search", 4, "cpu: 4, memory: 24Gi"),
        DeploymentOf("training", "ranker", 22, "cpu: 6, memory: 10Gi"),
    ];

    private static string DeploymentOf(
        string @namespace, string name, int replicas, string requests, string script = "sleep 1000") => $$"""
        ---
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: {{name}}, namespace: {{@namespace}} }
        spec:
          replicas: {{replicas}}
          strategy: {type: Recreate}
          selector: {matchLabels: {app: {{name}} } }
          template:
            metadata: {labels: {app: {{name}} } }
            spec:
              terminationGracePeriodSeconds: 0
              containers:
              - {name: main, image: busybox, command: [sh, -c, "{{script}}"], resources: {requests: { {{requests}} } } }

        """;
}
