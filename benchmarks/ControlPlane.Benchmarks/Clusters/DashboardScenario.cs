using System.Diagnostics;
using System.Net;
using System.Net.WebSockets;
using System.Text;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Measures the dashboard of a large cluster with pod churn: the time to first paint in Chromium, and the server's cost
/// per viewer.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- dashboard [--nodes 5000] [--pods 50000]
/// [--viewers 30] [--seconds 20] [--chromium /usr/bin/chromium]</c>, from the repository root, after <c>npm ci</c> in
/// tests/ControlPlane.Conformance. Viewers use the hub, or with <c>--transport http</c> the route that 0.5 has too.
/// </remarks>
internal static class DashboardScenario
{
    private const string Deployments = "/apis/apps/v1/namespaces/default/deployments";
    private const int Replicas = 100, ChurnPerSecond = 18;

    private static readonly string[] Pages =
        ["/", "/work", "/nodes", "/queues", "/cluster", "/o/apps/deployments/default/d0"];

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var nodes = arguments.Number("nodes", 5_000);
        var pods = arguments.Number("pods", 50_000);
        var viewers = arguments.Number("viewers", 30);
        var span = TimeSpan.FromSeconds(arguments.Number("seconds", 20));
        var chromium = arguments.Word("chromium", "/usr/bin/chromium");
        var usesHub = arguments.Word("transport", "hub") != "http";
        arguments.RejectOthers();
        using var scratch = new Scratch();
        await using var group = await ServerGroup.StartAsync(scratch, 1, null, "--dashboard-listen", "127.0.0.1:0");
        using var api = new ApiConnection(group.Url(0), scratch["seed/pki"], connectSecondsMax: 30);
        using var ending = new CancellationTokenSource(TimeSpan.FromMinutes(15));
        var stop = ending.Token;
        group.StartAgent(0, "--simulated-nodes", $"{nodes}");
        while (await api.CountAsync("/api/v1/nodes", stop) < nodes) await Task.Delay(100, stop);
        for (var i = 0; i < pods / Replicas; i++) await api.CreateAsync(Deployments, Deployment($"d{i}"), stop);
        while (await api.CountAsync("/api/v1/pods", stop) < pods / Replicas * Replicas) await Task.Delay(500, stop);
        List<Task> running = [ChurnAsync(api, pods / Replicas, stop)];
        await Task.Delay(2 * span, stop);
        Console.WriteLine($"before the first viewer    {await CoresAsync():0.00} cores");

        await PaintAsync(scratch, await LinkAsync(), chromium);
        var link = await LinkAsync();
        using var http = new HttpClient { BaseAddress = link };
        using var login = await http.PostAsync("/login", new StringContent(link.Fragment[1..]), stop);
        http.DefaultRequestHeaders.Authorization = new("Bearer", await login.Content.ReadAsStringAsync(stop));
        http.DefaultRequestHeaders.AcceptEncoding.Add(new("gzip"));
        var bytes = 0L;
        running.AddRange(Enumerable.Range(0, viewers).Select(viewer => ViewAsync(Pages[viewer % Pages.Length])));
        await Task.Delay(span, stop);
        Interlocked.Exchange(ref bytes, 0);
        Console.WriteLine($"{viewers} viewers of {Pages.Length} pages      {await CoresAsync():0.00} cores, "
            + $"{bytes / span.TotalSeconds / viewers:0} {(usesHub ? "uncompressed " : "")}bytes a second to each");
        if (running.Find(task => task.IsCompleted) is { } ended) await ended;
        await ending.CancelAsync();
        await Task.WhenAll(running).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return 0;

        async Task<double> CoresAsync()
        {
            var before = group.Server(0).ProcessorTime();
            var clock = Stopwatch.StartNew();
            await Task.Delay(span, stop);
            return (group.Server(0).ProcessorTime() - before) / clock.Elapsed;
        }

        async Task<Uri> LinkAsync() => new((await BinaryProcess.RunAsync(BinaryProcess.BinaryPath,
            scratch.DirectoryPath, null, ["dashboard", "--kubeconfig", group.KubeConfig(0)])).Output);

        async Task ViewAsync(string page)
        {
            await using var stream = usesHub ? await FollowAsync(http, page, stop)
                : await http.GetStreamAsync($"/live?at={WebUtility.UrlEncode(page)}", stop);
            var buffer = new byte[1 << 16];
            while (await stream.ReadAsync(buffer, stop) is > 0 and var count) Interlocked.Add(ref bytes, count);
            throw new InvalidOperationException($"the stream of {page} has ended");
        }
    }

    private static async Task<Stream> FollowAsync(HttpClient http, string page, CancellationToken stop)
    {
        var socket = new ClientWebSocket();
        socket.Options.DangerousDeflateOptions = new();
        socket.Options.SetRequestHeader("Authorization", $"{http.DefaultRequestHeaders.Authorization}");
        await socket.ConnectAsync(new($"ws://{http.BaseAddress!.Authority}/hubs/page"), stop);
        var stream = WebSocketStream.Create(socket, WebSocketMessageType.Text, ownsWebSocket: true);
        const string Handshake = """{"protocol":"json","version":1}""";
        var call = $$"""{"type":4,"invocationId":"1","target":"Follow","arguments":["/live","{{page}}",null]}""";
        await stream.WriteAsync(Encoding.UTF8.GetBytes($"{Handshake}\u001e{call}\u001e"), stop);
        return stream;
    }

    // The first visit includes the login and the JIT compilation of the pages.
    private static async Task PaintAsync(Scratch scratch, Uri link, string chromium)
    {
        var script = Path.GetFullPath("tests/ControlPlane.Conformance/node/dashboard.mjs");
        var visits = Enumerable.Range(1, 6).Select(visit => $"{visit} paint /{(visit == 1 ? link.Fragment : "")}\n");
        var browser = await BinaryProcess.RunAsync("node", scratch.DirectoryPath, null,
            [script, chromium, $"{new Uri(link, "/work")}", scratch.DirectoryPath], string.Concat(visits));
        var hasFailed = browser.ExitCode != 0 || browser.Output.Contains("FAILED");
        if (hasFailed) throw new InvalidOperationException($"{browser}");
        var times = browser.Output.Split('\n').Where(line => line.EndsWith(" ms")).Select(line => line.Split(' ')[^2]);
        Console.WriteLine($"first page drawn after     {string.Join(", ", times)} ms");
    }

    private static async Task ChurnAsync(ApiConnection api, int deployments, CancellationToken stop)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
        for (var second = 0; await timer.WaitForNextTickAsync(stop); second++)
        {
            await ScaleAsync(second % deployments, Replicas);
            await ScaleAsync((second + 1) % deployments, Replicas + ChurnPerSecond);
        }

        Task ScaleAsync(int number, int replicas) =>
            api.PatchAsync($"{Deployments}/d{number}", $$"""{"spec":{"replicas":{{replicas}} } }""", stop);
    }

    private static string Deployment(string name) => $$"""
        {"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"{{name}}"},"spec":{"replicas":{{Replicas}},
        "selector":{"matchLabels":{"app":"{{name}}"} },"template":{"metadata":{"labels":{"app":"{{name}}"} },
        "spec":{"containers":[{"name":"c","image":"busybox","resources":{"requests":{"cpu":"2"} } }]} } } }
        """;
}
