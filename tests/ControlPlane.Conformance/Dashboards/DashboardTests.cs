using System.Diagnostics;
using System.Text.Json.Nodes;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Dashboards;

/// <summary>Tests the dashboard in a real Chromium.</summary>
public sealed class DashboardTests(DevServer server, ITestOutputHelper output) : IClassFixture<DevServer>
{
    private const string FailingWorkloads = """
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: unset}
        spec:
          selector: {matchLabels: {app: unset}}
          template:
            metadata: {labels: {app: unset}}
            spec:
              containers: [{name: c, image: i, command: [sleep, "1000"], envFrom: [{configMapRef: {name: settings}}]}]
        ---
        apiVersion: v1
        kind: Pod
        metadata: {name: unknown}
        spec: {containers: [{name: c, image: i, command: [no-such-program]}]}
        ---
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: crash}
        spec:
          selector: {matchLabels: {app: crash}}
          template:
            metadata: {labels: {app: crash}}
            spec: {containers: [{name: c, image: i, command: [sh, -c, "echo begins; echo no database >&2; exit 3"]}]}
        ---
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: probed}
        spec:
          selector: {matchLabels: {app: probed}}
          template:
            metadata: {labels: {app: probed}}
            spec:
              containers:
              - name: c
                image: i
                command: [sleep, "1000"]
                readinessProbe: {exec: {command: [sh, -c, "echo cold; exit 1"]}, failureThreshold: 1, timeoutSeconds: 9}
        ---
        apiVersion: v1
        kind: Pod
        metadata: {name: toobig}
        spec: {containers: [{name: c, image: i, command: [sleep, "1"], resources: {requests: {cpu: "4000"}}}]}
        ---
        apiVersion: v1
        kind: Namespace
        metadata: {name: full}
        ---
        apiVersion: v1
        kind: ResourceQuota
        metadata: {name: small, namespace: full}
        spec: {hard: {pods: "0"}}
        ---
        apiVersion: apps/v1
        kind: Deployment
        metadata: {name: many, namespace: full}
        spec:
          selector: {matchLabels: {app: many}}
          template:
            metadata: {labels: {app: many}}
            spec: {containers: [{name: c, image: i, command: [sleep, "1000"]}]}
        """;

    private static readonly string[] Reasons =
    [
        "configmap \"settings\" not found", "executable file not found in $PATH", "It exited with code 3.",
        "no database", "Readiness probe of container c failed: cold", "exceeded quota: small", "requests 4k",
    ];

    [SlowFact]
    public async Task The_overview_shows_problems_with_their_causes_and_is_keyboard_accessible()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        await using var browser = await Browser.OpenAsync(server.Process, server.Scratch);
        await browser.DoAsync("see No problems");
        await ApplyExampleAsync("customresourcedefinition");
        await ApplyExampleAsync("nightly-cronjob");
        await kubectl.OkWithInputAsync(FailingWorkloads, "apply", "-f", "-");
        await SeeAsync(browser, Reasons);
        await ApplyExampleAsync("website");
        await browser.DoAsync("fits", "judged", "picture now",
            // The third tab, its filter and the first search result.
            "press 3", "at /work", "see website/hello", "see next in", "press /", "type deployment crash",
            "at /work?q=deployment+crash", "see 1 of ", "fits", "judged",
            "press Enter", "at /o/apps/deployments/default/crash", "see 1 pod: ", "see begins",
            "see replicaset/crash-", "see YAML", "press y",
            // An action asks for confirmation and shows the equivalent shell command.
            "press /", "type scale crash", "press Enter", "find #number", "type 2",
            "see kubectl -n default scale deployment crash --replicas=2", "judged", "press Enter",
            "see Done: Scale, crash", "see 0 of 2 ready", "find .yaml mark");

        await kubectl.OkAsync("set", "env", "deployment/crash", "COLOUR=red");
        await browser.DoAsync("open /o/apps/deployments/default/crash", "see (kubectl-set)", "see begins", "fits",
            "judged", "picture object", "click Undo", "find #told:has-text('COLOUR')", "press Enter", "see Done: Undo");
        Assert.DoesNotContain("COLOUR", await kubectl.OkAsync("get", "deployment/crash", "-o", "jsonpath={.spec}"));

        await browser.DoAsync("open /o/apps/deployments/default/probed", "see Shell in c", "press s",
            "find #terminal .xterm.focus", "type echo answer $((6 * 7))", "press Enter", "see answer 42",
            "judged", "click Disconnect",
            "press 4", "at /nodes", "see 1 of 1 ready", "hover deployment/probed", "find .cell.lit",
            "click queue", "at /nodes?by=queue", "see default: 1", "fits", "judged",
            "click used", "see of its CPU",
            "press /", "type drain node", "press Enter", "see would be pending", "press Escape",
            "open /queues", "see production", "see toobig", "see the largest node has", "fits", "judged",
            "press 6", "at /cluster", "see (this server)", "see cluster CA", "fits", "judged",
            // The page has only the newest events, and crash loops keep adding more.
            "press /", "type toobig", "see ! FailedScheduling");

        await kubectl.OkAsync("delete", "pod", "unknown");
        await browser.DoAsync("open /o/core/pods/default/unknown", "see This object does not exist",
            // Only the card of an existing pod shows when its problem started.
            "back-to since", "see as of", "see executable file not found in $PATH", "fits", "judged",
            "press 3", "see pod/unknown", "see as of", "click Play", "at /work");

        Task ApplyExampleAsync(string name) =>
            kubectl.OkAsync("apply", "-f", Path.Combine(AppContext.BaseDirectory, "examples", $"{name}.yaml"));
    }

    [SlowFact]
    public async Task A_page_survives_a_server_restart_and_then_reports_an_OOM_kill()
    {
        if (ImageSupport.Missing() is { } missing) Assert.Skip(missing);
        using var scratch = new Scratch();
        using var registry = new FakeRegistry();
        var hoard = new JsonArray("sh", "-c", "x=x; while :; do x=$x$x; done");
        registry.Add("greedy", TestImage.Of(new() { ["Cmd"] = hoard }, [TestImage.Binaries("sh")]));
        var (serving, address) = await registry.ServeAsync();
        await using var served = serving;
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, scratch["kubeconfig"], scratch);
        string[] dev = ["dev", "--runtime", "auto", "--listen", "127.0.0.1:0", "--kubeconfig", scratch["kubeconfig"],
            "--dashboard-listen", $"127.0.0.1:{Scratch.FreePorts(1)[0]}"];
        await using var first = BinaryProcess.Start(scratch.DirectoryPath, dev);
        await using var browser = await Browser.OpenAsync(first, scratch);
        await browser.DoAsync("see No problems");

        first.KillHard();
        await first.WaitForExitAsync();
        await browser.DoAsync("see connection lost", "see No problems");
        await using var second = BinaryProcess.Start(scratch.DirectoryPath, dev);
        await second.WaitForLineAsync("Dashboard: ");
        await browser.DoAsync("find #state:text-is('live')");

        await kubectl.OkWithInputAsync($$"""
            apiVersion: v1
            kind: Pod
            metadata: {name: greedy}
            spec:
              restartPolicy: Never
              hostNetwork: true
              containers: [{name: c, image: "{{address}}/greedy", resources: {limits: {memory: 20Mi} } }]
            """, "apply", "-f", "-");
        await SeeAsync(browser, "It exceeded its memory limit");
    }

    // The timings are printed for the benchmark docs. A busy host does not fail the test.
    private async Task SeeAsync(Browser browser, params string[] reasons)
    {
        var clock = Stopwatch.StartNew();
        foreach (var reason in reasons)
        {
            await browser.DoAsync($"see {reason}");
            output.WriteLine($"{clock.Elapsed.TotalSeconds:0.0} s after kubectl apply: {reason}");
        }
    }
}
