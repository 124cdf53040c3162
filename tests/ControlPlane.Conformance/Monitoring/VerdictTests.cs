using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Visitors;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Monitoring;

/// <summary>
/// Plants faults and healthy situations side by side in a real cluster, and asks each outlet once. The rows that need
/// several hosts are in <see cref="HostVerdictTests"/>.
/// </summary>
public sealed class VerdictTests(DevServer server) : IClassFixture<DevServer>, IDisposable
{
    // The overview lists at most this many problems.
    private const int OverviewRowsMax = 50;

    private readonly Situations _table = new(server.Scratch.DirectoryPath);
    private readonly Outlets _admin = new(server.Scratch.DirectoryPath, server.KubeConfig);
    private readonly Outlets _otherTeam = new(server.Scratch.DirectoryPath, "other.kubeconfig");

    public void Dispose()
    {
        _admin.Dispose();
        _otherTeam.Dispose();
    }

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

        var views = await _admin.AskAllAsync();
        Assert.Equal(1, views.Status.ExitCode);
        Assert.Equal(1, views.Doctor.ExitCode);
        await ForEachAsync(faults, fault => AssertNamedAsync(fault, views));
        await ForEachAsync(healthy, situation => AssertHealthyAsync(situation, inbox));
        var foreign = await _otherTeam.RunAsync(0, null, "status", "--check");
        Assert.Equal("No problems in what you may read.\n", foreign.Output);

        await ForEachAsync(faults, RepairAsync);
        await Eventually.UntilAsync(
            () => posted.TrueForAll(fault => IsPosted(inbox, "Resolved", fault)),
            () => $"{NamesOf(posted.Where(fault => !IsPosted(inbox, "Resolved", fault)))} in:\n{inbox.Text}");
        var cleared = await _admin.AskAllAsync();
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
        if (row.Deleted is not null) await AdminAsync(0, row.Deleted, "delete", "-f", "-", "-n", row.Name);
        await AdminAsync(0, row.Manifest, "apply", "-", "-n", row.Name);
    }

    private Task RepairAsync(Situation fault) => fault.Repair is null
        ? AdminAsync(0, fault.Manifest, "delete", "-f", "-", "-n", fault.Name, "--wait=false")
        : AdminAsync(0, fault.Repair, "apply", "-", "-n", fault.Name, "--wait");

    private async Task AssertNamedAsync(Situation fault, OutletViews views)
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

        if (!fault.IsOfApp || fault.IsWarning) return;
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

    private Task<Finished> AdminAsync(int? exitCode, string? input, params string[] arguments) =>
        _admin.RunAsync(exitCode, input, arguments);
}
