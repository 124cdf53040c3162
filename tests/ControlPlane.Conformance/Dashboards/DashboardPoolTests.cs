using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Dashboards;

/// <summary>Three teams share 48 simulated GPUs, and watch them in Chromium.</summary>
public sealed class DashboardPoolTests : IDisposable
{
    private const string Gpu = "nvidia.com/gpu", Live = "#state:text-is('live')";
    private const string TalkPage = "/o/apps/deployments/default/talk";

    private const string Talk = """
        {apiVersion: apps/v1, kind: Deployment, metadata: {name: talk}, spec: {selector: {matchLabels: {app: talk}},
          template: {metadata: {labels: {app: talk}}, spec: {terminationGracePeriodSeconds: 0,
            containers: [{name: c, image: i, command: [sh, -c, 'echo hello; exec sleep 1000']}]}}}}
        """;

    private static readonly Dictionary<string, (string User, string Spec, int Entitled)> Teams = new()
    {
        ["vision"] = ("vera", "weight: 2", 24),
        ["speech"] = ("sami", $"guarantee: {{{Gpu}: 8}}", 12),
        ["analytics"] = ("anna", $"limit: {{{Gpu}: 4}}", 4),
    };

    private readonly Scratch _scratch = new();
    private readonly IReadOnlyList<int> _ports = Scratch.FreePorts(3);

    private string KubeConfig => _scratch["kubeconfig"];

    public void Dispose() => _scratch.Dispose();

    [SlowFact]
    public async Task Ten_tabs_stay_live_and_the_pages_count_what_the_pods_hold()
    {
        await using var browser = ToolBrowser.Start(_scratch);
        await using var first = await StartServerAsync();
        await RunAsync(Talk, "apply", "-f", "-");
        await browser.DoAsync($"open {await RunAsync(null, "dashboard")}", $"find {Live}", $"open {TalkPage}",
            "not-loaded /hubs/page?id=", "tabs 4", "tabs 7", "tabs 10", "find-in-all #lines:has-text('hello')");
        first.KillHard();
        await first.WaitForExitAsync();
        await browser.DoAsync("find-in-all #state:has-text('connection lost')");
        await using var second = await StartServerAsync();
        await browser.DoAsync([$"find-in-all {Live}", .. Scale(2), "find-in-all .title:has-text('2 of 2 ready')",
            "find-in-all #lines div:has-text('hello') ~ div:has-text('hello')", "tabs 1"]);
        await CancelAsync(browser);
        await UseProxyAsync(browser);
        await RunAsync(null, "delete", "deployment", "talk");

        await using var agent = BinaryProcess.Start(_scratch.DirectoryPath,
        [
            "agent", "--kubeconfig", KubeConfig, "--simulated-nodes", "6", "--simulated-run-seconds", "3600",
            "--simulated-capacity", $"cpu=64,memory=256Gi,pods=110,{Gpu}=8",
        ]);
        await FillPoolAsync();
        await CompareWithPodsAsync(browser);
        await ReadChartAsync(browser);
        await VisitAsTeamAsync(browser);
    }

    private static string[] Scale(int replicas) => ["click [data-do=scale]", $"fill #number | {replicas}", "click #go"];

    private async Task CancelAsync(Browser browser)
    {
        await browser.DoAsync(["occupy", .. Scale(0), "click #leave", "see The outcome is unknown", "release",
            .. Scale(1), "see Done: Scale", "see 1 of 1 ready"]);
        Assert.Equal(3, (await GetAsync("deployment", "talk")).Number("metadata", "generation"));
    }

    private async Task UseProxyAsync(Browser browser)
    {
        var link = new UriBuilder(await RunAsync(null, "dashboard")) { Port = _ports[2], Path = TalkPage };
        await browser.DoAsync([$"proxy {_ports[2]} | {_ports[1]}", $"open {link}", $"find {Live}", "tabs 2",
            "find-in-all #lines:has-text('hello')", .. Scale(2), "find-in-all .title:has-text('2 of 2 ready')",
            "click #logout", "find-in-all #login:not([hidden])", "tabs 1"]);
    }

    private async Task FillPoolAsync()
    {
        foreach (var (team, (user, spec, _)) in Teams)
        {
            await RunAsync($$"""
                {apiVersion: controlplane.dev/v1, kind: Queue, metadata: {name: {{team}} }, spec: { {{spec}} } }
                ---
                {apiVersion: v1, kind: Namespace,
                  metadata: {name: {{team}}, labels: {controlplane.dev/queue: {{team}} } } }
                ---
                {{HistoryOf(team)}}
                """, "apply", "-f", "-");
            await RunAsync(null, "user", "add", user, "--role", "edit", "--namespace", team);
        }

        await WaitForStatusAsync("default", "48", "pool", "total", Gpu);
        await SubmitAsync("analytics", "etl", 7, "cpu: 16, memory: 32Gi");
        await SubmitAsync("analytics", "score", 6, $"{Gpu}: 1");
        await SubmitAsync("speech", "decode", 7, $"{Gpu}: 2");
        await WaitForStatusAsync("analytics", "11", "used", "pods");
        await WaitForStatusAsync("speech", "14", "used", Gpu);
        await SubmitAsync("vision", "sweep", 40, $"{Gpu}: 1, memory: 8Gi");
        await WaitForStatusAsync("vision", "30", "used", Gpu);
        await SubmitAsync("vision", "huge", 1, $"{Gpu}: 16");
        await RunAsync("{apiVersion: scheduling.k8s.io/v1beta1, kind: PodGroup, metadata: {name: train, "
            + "namespace: speech}, spec: {schedulingPolicy: {gang: {minCount: 4}}}}", "apply", "-f", "-");
        await SubmitAsync("speech", "train", 4, $"{Gpu}: 8", "schedulingGroup: {podGroupName: train},");
        await WaitForStatusAsync("speech", "4", "waiting", "pods");
        await WaitForStatusAsync("vision", "11", "waiting", "pods");
        await WaitForStatusAsync("analytics", "2", "waiting", "pods");
    }

    private async Task CompareWithPodsAsync(Browser browser)
    {
        var pods = (await GetAsync("pods", "-A")).Items("items").Select(pod => new PodFacts(pod)).ToList();
        await browser.DoAsync($"open http://127.0.0.1:{_ports[1]}/queues", "match #pool | ^[^0-9]*48 GPUs.*48 used");
        foreach (var team in Teams.Keys)
        {
            var own = pods.Where(pod => pod.Team == team).ToLookup(pod => pod.IsQueued);
            var held = own[false].Sum(pod => pod.Gpus);
            var wanted = own[true].Sum(pod => pod.Gpus);
            var share = team == "analytics" ? @"[\d.]+%\s+of CPU" : $@"{100.0 * held / 48:0.#}%\s+of GPU";
            await browser.DoAsync(
                $@"match #pool [data-key=GPU] table | {team}\s+{held}\s+{Teams[team].Entitled}\s+{wanted}\b",
                $@"match #shares | {team}\s+{share}\s+\S+%\s+{held}\s+{own[false].Count()}\s+{own[true].Count()}\s");
        }

        foreach (var job in pods.Where(pod => pod.IsQueued).GroupBy(pod => (pod.Job, Teams[pod.Team].User, pod.Gpus)))
        {
            var request = $@"{job.Key.User}\s+(gang of )?{job.Count()} × {job.Key.Gpus} GPU";
            await browser.DoAsync($"match #waiting tr:has(a:text-is('job/{job.Key.Job}')) | {request}");
        }

        await browser.DoAsync("find #waiting .bad:has-text('requests 16 GPUs; the largest node has 8')",
            "see capacity under its queue's limit", "find #waiting .badge:text-is('next')", "find #history canvas",
            "audit queues", "picture queues", "open /work", "find tr:has-text('job/huge') .badge.bad");
        foreach (var job in pods.Where(pod => pod.Job is not ("" or "huge")).GroupBy(pod => pod.Job))
        {
            var running = job.Where(pod => !pod.IsQueued).ToList();
            var queued = job.Count() > running.Count ? $" · {job.Count() - running.Count} queued" : "";
            await browser.DoAsync($"match tr:has(a:text-is('job/{job.Key}')) | "
                + $@"done · {running.Count} running{queued}\s+{running.Sum(pod => pod.Gpus):#}\s*{job.Count()} pods");
        }

        // A new first row leaves the focus on its object.
        await browser.DoAsync("focus a:text-is('job/sweep')");
        await SubmitAsync("analytics", "added", 1, "cpu: 4");
        await browser.DoAsync("see job/added", "find a:focus:text-is('job/sweep')", "press Enter",
            @"match #indexes .legend | 30 running", "match #indexes .legend | 10 queued", "find .card.queued",
            "click #indexes a.running", "see 1 of 1 container ready");
    }

    private static Task ReadChartAsync(Browser browser) => browser.DoAsync("open /queues",
        "find [data-chart='GPU-hours per day'] [data-plot*='336,768'] canvas",
        "find [data-chart=GPUs] canvas", "click [data-chart=GPUs] .enlarge", "find #zoom-reset:disabled",
        "drag #zoom .u-over | 0.4 | 0.48", "find #zoom-reset:enabled", "press ArrowLeft",
        "match #zoom .tip | analytics 4.*speech.*vision",
        "click #zoom-reset", "find #zoom-reset:disabled");

    private async Task VisitAsTeamAsync(Browser browser)
    {
        var link = await ToolBrowser.RunAsync(_scratch, _scratch["sami.kubeconfig"], null, "dashboard");
        const string NoOthers = "gone body :text-matches('sweep|huge|score|vera(?!ge)|anna')";
        await browser.DoAsync($"open {link}", "match #happening | job/decode.*7 running", "see No problems", NoOthers,
            "open /queues", @"match #pool | 48 GPUs.*vision\s+30", "match #waiting | job/train.*sami",
            "find #history canvas", NoOthers,
            "open /o/controlplane.dev/queues/vision", "see No pod is queued", NoOthers,
            "open /k/batch/jobs", @"match #list | decode\s+speech\s+Running.*train\s+speech\s+Queued",
            "open /o/controlplane.dev/queues/speech", "match #running | job/decode.*sami.*14");
    }

    // Speech had most GPUs yesterday, and vision on the other days.
    private static string HistoryOf(string team)
    {
        var now = DateTimeOffset.UtcNow;
        var starts = Enumerable.Range(1, 190)
            .Select(back => DateTimeOffset.FromUnixTimeSeconds(((now.ToUnixTimeSeconds() / 900) - back) * 900));
        var intervals = starts.Select(start => $"{{start: '{Timestamps.Format(start)}', "
            + $"gpuMilliSeconds: {GpusAt(start) * 900_000}}}");
        var days = Enumerable.Range(1, 7).Select(back => now.AddDays(-back))
            .Select(day => $"{{date: '{day:yyyy-MM-dd}', gpuMilliSeconds: {GpusAt(day) * 86_400_000}}}");
        return $"{{apiVersion: controlplane.dev/v1, kind: QueueUsage, metadata: {{name: {team}}}, "
            + $"intervals: [{string.Join(", ", intervals)}], days: [{string.Join(", ", days)}]}}";

        long GpusAt(DateTimeOffset time)
        {
            var speech = time.Date == now.Date.AddDays(-1) ? 32 : 14;
            return team switch { "speech" => speech, "vision" => 44 - speech, _ => 4 };
        }
    }

    private Task<string> SubmitAsync(string team, string name, int count, string limits, string more = "") =>
        ToolBrowser.RunAsync(_scratch, _scratch[$"{Teams[team].User}.kubeconfig"], $$"""
            {apiVersion: batch/v1, kind: Job, metadata: {name: {{name}}, namespace: {{team}} },
              spec: {completionMode: Indexed, completions: {{count}}, parallelism: {{count}},
                template: {spec: { {{more}} restartPolicy: Never, nodeSelector: {controlplane.dev/simulated: 'true'},
                  containers: [{name: c, image: i, resources: {limits: { {{limits}} } } }] } } } }
            """, "apply", "-f", "-");

    private async Task WaitForStatusAsync(string queue, string wanted, params string[] path) =>
        await Eventually.BecomesAsync(
            () => GetAsync("queue", queue), found => found.Object("status").Text(path) == wanted);

    private async Task<BinaryProcess> StartServerAsync()
    {
        var server = BinaryProcess.Start(_scratch.DirectoryPath, ["dev", "--data", _scratch["data"], "--kubeconfig",
            KubeConfig, "--listen", $"127.0.0.1:{_ports[0]}", "--dashboard-listen", $"127.0.0.1:{_ports[1]}"]);
        await server.WaitForLineAsync("Dashboard: ");
        return server;
    }

    private async Task<JsonNode> GetAsync(params string[] arguments) =>
        JsonNode.Parse(await RunAsync(null, ["get", .. arguments, "-o", "json"]))!;

    private Task<string> RunAsync(string? input, params string[] arguments) =>
        ToolBrowser.RunAsync(_scratch, KubeConfig, input, arguments);

    private sealed class PodFacts(JsonNode pod)
    {
        public string Team => pod.Text("metadata", "namespace");

        public string Job => pod.Text("metadata", "labels", "job-name");

        public bool IsQueued => pod.Text("spec", "nodeName") == "";

        public int Gpus =>
            int.Parse(pod.Items("spec", "containers").First().TextOrNull("resources", "limits", Gpu) ?? "0");
    }
}
