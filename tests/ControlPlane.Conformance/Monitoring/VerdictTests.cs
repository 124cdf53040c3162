using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Conformance.Visitors;
using ControlPlane.Harness;
using Microsoft.AspNetCore.Http.Connections;
using Microsoft.AspNetCore.SignalR.Client;

namespace ControlPlane.Conformance.Monitoring;

/// <summary>Plants faults and healthy situations side by side in a real cluster, and asks each outlet once.</summary>
public sealed class VerdictTests(DevServer server) : IClassFixture<DevServer>
{
    private const string OtherTeam = "other.kubeconfig";

    // The overview lists at most this many problems.
    private const int OverviewRowsMax = 50;

    private readonly Situations _table = new(server.Scratch.DirectoryPath);

    [SlowFact]
    public async Task Every_outlet_names_each_fault_and_no_healthy_situation()
    {
        var faults = _table.Faults.ToList();
        var healthy = _table.Healthy.ToList();
        Assert.InRange(faults.Count, 25, OverviewRowsMax);
        await using var inbox = await WebhookInbox.StartAsync(IPAddress.Loopback);
        await PrepareAsync([.. faults, .. healthy], inbox);
        await ForEachAsync([.. faults, .. healthy], PlantAsync);

        var posted = faults.FindAll(fault => fault.IsPosted);
        await Eventually.UntilAsync(
            () => posted.TrueForAll(fault => IsPosted(inbox, "(Down|Problem)", fault)),
            () => $"{NamesOf(posted.Where(fault => !IsPosted(inbox, "(Down|Problem)", fault)))} in:\n{inbox.Text}");

        var views = await AskAllAsync();
        Assert.Equal(1, views.Status.ExitCode);
        Assert.Equal(1, views.Doctor.ExitCode);
        await ForEachAsync(faults, fault => AssertNamedAsync(fault, views));
        await ForEachAsync(healthy, situation => AssertHealthyAsync(situation, inbox));
        Assert.Equal(
            "No problems in what you may read.\n", (await RunAsync(0, null, OtherTeam, "status", "--check")).Output);

        await ForEachAsync(faults, RepairAsync);
        await Eventually.UntilAsync(
            () => posted.TrueForAll(fault => IsPosted(inbox, "Resolved", fault)),
            () => $"{NamesOf(posted.Where(fault => !IsPosted(inbox, "Resolved", fault)))} in:\n{inbox.Text}");
        var cleared = await AskAllAsync();
        Assert.Equal(0, cleared.Status.ExitCode);
        Assert.Equal(0, cleared.Doctor.ExitCode);
        Assert.Contains("No problems", cleared.Overview);
        Assert.DoesNotContain(cleared.Hub, problem => faults.Exists(fault => Matches(problem, fault)));
    }

    private static string NamesOf(IEnumerable<Situation> rows) => string.Join(", ", rows.Select(row => row.Name));

    private static Task ForEachAsync(List<Situation> rows, Func<Situation, Task> act) => Parallel.ForEachAsync(
        rows, new ParallelOptions { MaxDegreeOfParallelism = 12 }, (row, _) => new ValueTask(act(row)));

    private static bool IsPosted(WebhookInbox inbox, string prefix, Situation fault)
    {
        var words = fault.Summary.Split(' ', 2);
        var place = fault.IsOfCluster ? "" : $" in {fault.Name}";
        return Regex.IsMatch(inbox.Text, $"{prefix}: {words[0]}{place} {words[1]}");
    }

    private static bool Matches(JsonObject problem, Situation fault) =>
        (fault.IsOfCluster || problem.Text("namespace") == fault.Name)
        && Regex.IsMatch($"{problem.Text("subject")} {problem.Text("symptom")}", fault.Summary);

    private async Task PrepareAsync(List<Situation> rows, WebhookInbox inbox)
    {
        var namespaces = rows.Select(row => row.Name).Append("other").Select(name =>
        {
            var labels = name == "backlog" ? "controlplane.dev/queue: small" : "";
            return $"{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}, labels: {{{labels}}}}}}}";
        });
        const string Queue =
            "{apiVersion: controlplane.dev/v1, kind: Queue, metadata: {name: small}, spec: {limit: {cpu: 10m}}}";
        await AdminAsync(0, string.Join("\n---\n", namespaces.Prepend(Queue)), "apply", "-");
        await AdminAsync(0, null, "user", "add", "other", "--role", "edit", "--namespace", "other");
        await AdminAsync(0, null, "notify", "set", inbox.Url);
        File.Copy(Path.Combine(AppContext.BaseDirectory, "reports.cs"), server.Scratch["reports.cs"]);
        await AdminAsync(0, null, "plugin", "add", "reports.cs");
    }

    private async Task PlantAsync(Situation row)
    {
        if (row.Before is not null) await AdminAsync(0, row.Before, "apply", "-", "-n", row.Name, "--wait");
        await AdminAsync(0, row.Manifest, "apply", "-", "-n", row.Name);
    }

    private Task RepairAsync(Situation fault) => fault.Repair is null
        ? AdminAsync(0, fault.Manifest, "delete", "-f", "-", "-n", fault.Name, "--wait=false")
        : AdminAsync(0, fault.Repair, "apply", "-", "-n", fault.Name, "--wait");

    private async Task<Views> AskAllAsync()
    {
        var status = await AdminAsync(null, null, "status", "--check");
        var doctor = await AdminAsync(null, null, "doctor");
        return new(status, doctor, await ReadHubAsync(), await ReadOverviewAsync());
    }

    private async Task AssertNamedAsync(Situation fault, Views views)
    {
        var cause = fault.Cause!;
        var exitCode = fault.IsWarning ? 0 : 1;
        var reported = Assert.Single(views.Hub, problem => Matches(problem, fault));
        Assert.Contains(cause, reported.Text("reason"));
        Assert.Equal(fault.IsWarning, reported.Text("severity") == "warning");
        Assert.Contains(cause, views.Overview);
        Assert.Matches($"{fault.Summary}.*\n.*{Regex.Escape(cause)}", views.Status.Output);
        if (fault.IsOfDoctor) Assert.Contains(cause, views.Doctor.Output);
        if (!fault.IsOfCluster)
        {
            Assert.Contains(cause, (await AdminAsync(exitCode, null, "status", "--check", "-n", fault.Name)).Output);
        }

        if (fault.IsAwaited)
        {
            var applied = await AdminAsync(
                exitCode, fault.Manifest, "apply", "-", "-n", fault.Name, "--wait", "--timeout", "4s");
            Assert.True($"{applied}".Contains(cause), $"{fault.Name}: {applied}");
        }

        if (!fault.IsOfApp) return;
        var app = JsonNode.Parse(
            (await AdminAsync(0, null, "app", "status", "-a", "shop", "-n", fault.Name, "-o", "json")).Output);
        Assert.Matches("down|degraded", app.Text("health"));
        Assert.Contains(app.Items("problems"), problem => problem.Text("reason").Contains(cause));
    }

    private async Task AssertHealthyAsync(Situation row, WebhookInbox inbox)
    {
        await AdminAsync(0, null, "status", "--check", "-n", row.Name);
        Assert.DoesNotContain($" in {row.Name} ", inbox.Text);
    }

    private async Task<List<JsonObject>> ReadHubAsync()
    {
        var config = KubeConfig.Load(server.KubeConfig).Resolve(null);
        await using var hub = new HubConnectionBuilder().WithUrl($"{server.Url}/hubs/watch", options =>
        {
            options.Transports = HttpTransportType.ServerSentEvents;
            options.HttpMessageHandlerFactory = _ => new SocketsHttpHandler { SslOptions = ClientTls.Of(config) };
        }).Build();
        await hub.StartAsync();
        return [.. (await hub.StreamAsync<JsonNode>("Problems", new JsonObject()).FirstAsync()).Items("items")];
    }

    private async Task<string> ReadOverviewAsync()
    {
        var output = (await AdminAsync(0, null, "dashboard")).Output;
        var link = new Uri(Regex.Match(output, @"http\S+").Value);
        using var browser = new HttpClient { BaseAddress = link };
        using var login = await browser.PostAsync("/login", new StringContent(link.Fragment[1..]));
        browser.DefaultRequestHeaders.Authorization = new("Bearer", await login.Content.ReadAsStringAsync());
        using var page = new StreamReader(await browser.GetStreamAsync("/live?at=/"));

        // An empty line ends the first rendering.
        var sections = new List<string>();
        while (await page.ReadLineAsync() is { Length: > 0 } line) sections.Add(Regex.Unescape(line));
        return WebUtility.HtmlDecode(string.Concat(sections));
    }

    private Task<Finished> AdminAsync(int? exitCode, string? input, params string[] arguments) =>
        RunAsync(exitCode, input, server.KubeConfig, arguments);

    private async Task<Finished> RunAsync(int? exitCode, string? input, string kubeconfig, params string[] arguments)
    {
        var result = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath, server.Scratch.DirectoryPath, null,
            [.. arguments, "--kubeconfig", kubeconfig], input);
        Assert.True(exitCode is null || result.ExitCode == exitCode, $"{string.Join(' ', arguments)}: {result}");
        return result;
    }

    private sealed record Views(Finished Status, Finished Doctor, List<JsonObject> Hub, string Overview);
}
