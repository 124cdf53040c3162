using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Differential;

namespace ControlPlane.Conformance.Machines;

/// <summary>Limits that are each enforced must not multiply when a controller or an agent expands an object.</summary>
[Trait("Runs", "Alone")]
public sealed class CombinedGrowthTests(ITestOutputHelper output) : IAsyncDisposable
{
    // 1.5 times the worst measurement in docs/benchmarks.md.
    private const int GrowthMebibytesMax = 420;
    private const string Deployments = "/apis/apps/v1/namespaces/blue/deployments";

    // The tests of a class run in sequence, and most kinds share the search for the limits of a pod's spec.
    private static readonly Dictionary<string, int> AcceptedSizes = [];

    private readonly TwoTeams _teams = new(output);

    public ValueTask DisposeAsync() => _teams.DisposeAsync();

    public static TheoryData<string> OtherKinds =>
        [.. Growth.Plan.Items("combined").Select(LabelOf).Except(["WorkflowRun"])];

    [SlowFact]
    public Task A_WorkflowRun_with_all_its_lists_and_strings_at_their_largest_takes_bounded_memory() =>
        GrowAsync("WorkflowRun");

    [Theory(Explicit = true)]
    [MemberData(nameof(OtherKinds))]
    [Trait("Suite", "Long")]
    [Trait("Part", "growth")]
    public Task An_object_with_all_its_lists_and_strings_at_their_largest_takes_bounded_memory(string kind) =>
        GrowAsync(kind);

    private static string LabelOf(JsonObject entry) => entry.TextOrNull("label") ?? entry.Text("seed", "kind");

    // Each kind gets new processes. Memory that an earlier object had left free would hide its growth.
    private async Task GrowAsync(string kind)
    {
        var clock = Stopwatch.StartNew();
        await _teams.StartAsync("{pods: '10', count/jobs.batch: '10'}");
        await _teams.Admin.CreateAsync(Deployments, """
            metadata: {name: web}
            spec:
              selector: {matchLabels: {app: web}}
              template:
                metadata: {labels: {app: web}}
                spec: {containers: [{name: main, image: tools}], terminationGracePeriodSeconds: 0}
            """);
        var entry = Growth.Plan.Items("combined").Single(one => LabelOf(one) == kind);
        var name = $"all-{kind.ToLowerInvariant()}-x";
        var path = ServerPair.ResourceOf(entry.Object("seed")!).Path("red", name);
        string[] processes = [$"/proc/{_teams.Pool.Server.Id}", AgentDirectory()];
        var before = Array.ConvertAll(processes, ResetPeak);
        Report("started");

        Report(await new CombinedGrowth(_teams, entry, name, entry.Has("only") ? [] : AcceptedSizes).CreateAsync());
        await UntilExpandedAsync(entry, name, path);
        Report("expanded");
        await RollOutBlueAsync(name);
        Report("blue has rolled out");
        await DeleteAsync(path);
        Report("deleted");
        Assert.All(Growths(), grown => Assert.InRange(grown, 0, GrowthMebibytesMax));

        int[] Growths() => [.. processes.Select((process, index) => MebibytesOf(process, "VmHWM:") - before[index])];

        void Report(string stage) => output.WriteLine(
            $"{kind} after {clock.Elapsed.TotalSeconds:0} s: server and agent +{string.Join(" and +", Growths())} MiB; "
            + stage);
    }

    private async Task UntilExpandedAsync(JsonObject entry, string name, string path)
    {
        if (entry.Has("status")) await _teams.Admin.PatchAsync($"{path}/status", entry.Text("status"));
        foreach (var until in entry.Texts("until").Select(part => part.Replace("$name", name)).Chunk(2))
        {
            await _teams.Admin.UntilAsync(
                until[0], found => found is not null && Regex.IsMatch(found.ToJsonString(), until[1]));
        }
    }

    private async Task RollOutBlueAsync(string version)
    {
        var changed = await _teams.Admin.PatchAsync(
            $"{Deployments}/web", $"spec: {{template: {{metadata: {{annotations: {{version: {version}}}}}}}}}");
        await _teams.Admin.UntilAsync($"{Deployments}/web", found =>
            found.Number("status", "observedGeneration") >= changed.Number("metadata", "generation")
            && ((string[])["replicas", "updatedReplicas", "availableReplicas"])
                .All(field => found.Number("status", field) == 1));
    }

    // Frees the quota for the next object. Red keeps its two servers.
    private async Task DeleteAsync(string path)
    {
        await _teams.Admin.DeleteAsync($"{path}?propagationPolicy=Background");
        await _teams.Admin.UntilAsync(TwoTeams.RedQuota, quota => quota.Text("status", "used", "pods") == "2"
            && quota.Text("status", "used", "count/jobs.batch") == "0");
    }

    private string AgentDirectory() => _teams.Pool.PathOn(
        "machine-1", $"/proc/{File.ReadAllText(_teams.Pool.Scratch["machine-1/agent.pid"]).Trim()}");

    // Returns the resident size, which becomes the new peak.
    private static int ResetPeak(string process)
    {
        File.WriteAllText($"{process}/clear_refs", "5");
        return MebibytesOf(process, "VmRSS:");
    }

    private static int MebibytesOf(string process, string field)
    {
        var line = File.ReadLines($"{process}/status").Single(one => one.StartsWith(field, StringComparison.Ordinal));
        return int.Parse(line[field.Length..^"kB".Length], CultureInfo.InvariantCulture) / 1024;
    }
}
