using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace ControlPlane.Conformance.Differential;

/// <summary>Sends the same writes to kube-apiserver and to our server. They must agree, except where
/// <c>known-differences.txt</c> explains why not.</summary>
public sealed class DifferentialTests(SharedServers shared, ITestOutputHelper output) : IClassFixture<SharedServers>
{
    private const string DryRun = "?dryRun=All";

    private static readonly string[] StatusPatches =
    [
        "{metadata: {labels: {x: z}}}", "{metadata: {annotations: {x: z}}}", "{metadata: {finalizers: [a.test/x]}}",
        "{status: {replicas: -2}}", "{status: {replicas: 1, readyReplicas: 2}}", "{status: {observedGeneration: -1}}",
        "{status: {active: [{name: a}]}}", "{status: {succeeded: -1}}", "{status: {numberReady: -1}}",
        "{status: {podIP: x, podIPs: [{ip: x}]}}", "{status: {hostIP: x, hostIPs: [{ip: x}]}}",
        "{status: {nominatedNodeName: A b}}", "{status: {disruptionsAllowed: -1}}", "{status: {desiredReplicas: -1}}",
        "{status: {capacity: {storage: '-1'}}}", "{status: {used: {pods: '-1'}}}", "{status: {phase: Terminating}}",
        "{status: {loadBalancer: {ingress: [{ip: x}]}}}",
    ];

    private readonly ServerPair _servers = shared.Pair;
    private readonly ConcurrentBag<string> _differences = [];

    [SlowFact]
    public async Task Both_servers_accept_the_same_writes_and_store_the_same_objects()
    {
        await _servers.StartAsync();
        // Creates are dry runs. They come first, since the updates store the seeds, quotas and limit ranges included.
        await CompareCreatesAsync();
        await CompareUpdatesAsync();
        AssertOnlyKnownDifferences();
    }

    private async Task CompareCreatesAsync()
    {
        var seeds = Seeds.All().ToList();
        foreach (var seed in seeds)
        {
            var (real, _) = await CompareCreateAsync(Seeds.LabelOf(seed), seed);
            Assert.True(real.IsSuccess, $"the seed {Seeds.LabelOf(seed)} is invalid: {real}");
        }

        // Documents are built here, since a JsonNode is not thread-safe.
        var cases = seeds.SelectMany(seed => Mutations.ForCreate(seed)
            .Select(mutation => (Label: $"{Seeds.LabelOf(seed)} {mutation}", Document: mutation.ApplyTo(seed))));
        var rejected = 0;
        await Parallel.ForEachAsync(cases, new ParallelOptions { MaxDegreeOfParallelism = 4 }, async (one, token) =>
        {
            var (real, _) = await CompareCreateAsync(one.Label, one.Document);
            if (!real.IsSuccess) Interlocked.Increment(ref rejected);
        });
        output.WriteLine($"{rejected} invalid objects, {_differences.Count} differences");
        Assert.True(rejected > 1000, $"only {rejected} mutations were invalid");
    }

    private async Task CompareUpdatesAsync()
    {
        foreach (var seed in Seeds.All())
        {
            var resource = ServerPair.ResourceOf(seed);
            var path = resource.Path(ServerPair.Namespace, seed.Text("metadata", "name"));
            await _servers.CreateAsync(seed);
            foreach (var mutation in Mutations.ForUpdate(seed))
            {
                var (real, ours) = await _servers.SendAsync(HttpMethod.Patch, path + DryRun, mutation.ToJsonPatch());
                CompareOutcome($"update {Seeds.LabelOf(seed)} {mutation}", real, ours);
            }

            if (resource.HasSubresource("status")) await CompareStatusWritesAsync(Seeds.LabelOf(seed), path);
        }
    }

    private async Task CompareStatusWritesAsync(string label, string path)
    {
        foreach (var patch in StatusPatches)
        {
            var (real, ours) = await _servers.SendAsync(HttpMethod.Patch, $"{path}/status{DryRun}", Seeds.Parse(patch));
            if (!CompareOutcome($"{label} /status {patch}", real, ours)) continue;
            if (Changed(real) != Changed(ours))
            {
                _differences.Add($"{label} /status {patch}: metadata changed there: {Changed(real)}");
            }
            else if (OwnsMetadata(real) != OwnsMetadata(ours))
            {
                _differences.Add($"{label} /status {patch}: metadata owned there: {OwnsMetadata(real)}");
            }
        }

        static bool OwnsMetadata(Response response) => response.Body.Items("metadata", "managedFields").Any(entry =>
            entry.Text("manager") == "kubernetes-csharp" && entry.Text("subresource") == "status"
            && entry.At("fieldsV1", "f:metadata") is not null);

        static bool Changed(Response response) => response.Body.Text("metadata", "labels", "x") == "z"
            || response.Body.Text("metadata", "annotations", "x") == "z"
            || response.Body.Texts("metadata", "finalizers").Contains("a.test/x");
    }

    private async Task<(Response Real, Response Ours)> CompareCreateAsync(string label, JsonObject document)
    {
        var path = ServerPair.ResourceOf(document).Path(ServerPair.Namespace) + DryRun;
        var (real, ours) = await _servers.SendAsync(HttpMethod.Post, path, document);
        if (CompareOutcome(label, real, ours) && StoredForms.FirstDifference(real.Body, ours.Body) is { } difference)
        {
            _differences.Add($"{label}: {difference}");
        }

        return (real, ours);
    }

    /// <returns>True if both servers accepted the write.</returns>
    private bool CompareOutcome(string label, Response real, Response ours)
    {
        Assert.True(ours.Code < 500, $"{label}: {ours}");
        if (real.IsSuccess != ours.IsSuccess)
        {
            _differences.Add(ours.IsSuccess ? $"{label}: rejected there, {real}" : $"{label}: rejected here, {ours}");
        }

        return real.IsSuccess && ours.IsSuccess;
    }

    // A stale entry fails too, so that the file and the compatibility page stay accurate.
    private void AssertOnlyKnownDifferences()
    {
        var known = File.ReadLines(Path.Combine(AppContext.BaseDirectory, "Differential", "known-differences.txt"))
            .Where(line => line.Length > 0 && line[0] != '#').Select(line => new Regex(line)).ToList();
        var unexpected = _differences.Where(difference => !known.Any(entry => entry.IsMatch(difference))).Order()
            .Concat(known.Where(entry => !_differences.Any(entry.IsMatch)).Select(entry => $"stale entry: {entry}"));
        Assert.True(!unexpected.Any(), string.Join('\n', unexpected));
    }
}
