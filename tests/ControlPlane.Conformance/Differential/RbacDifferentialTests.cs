using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Differential;

/// <summary>Gives both servers the same random roles and bindings, and compares their decisions.</summary>
[Collection(nameof(SharedServers))]
public sealed class RbacDifferentialTests(SharedServers shared, ITestOutputHelper output)
{
    private const int SeedCount = 200;
    private const string Reviews = "/apis/authorization.k8s.io/v1/subjectaccessreviews";

    private static readonly ParallelOptions Concurrency = new() { MaxDegreeOfParallelism = 12 };

    private readonly ServerPair _servers = shared.Pair;
    private readonly ConcurrentBag<string> _differences = [];
    private readonly ConcurrentDictionary<(string Check, bool IsAllowed), int> _counts = [];

    [SlowFact]
    public async Task Reviews_requests_and_escalation_checks_are_decided_as_on_the_real_server()
    {
        await _servers.StartAsync();
        foreach (var name in RbacScenario.Namespaces)
        {
            await CreateAsync(Seeds.Parse($"{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}"));
        }

        var scenarios = Enumerable.Range(0, SeedCount).Select(seed => new RbacScenario(seed)).ToList();
        await Parallel.ForEachAsync(scenarios, Concurrency, async (scenario, _) =>
        {
            foreach (var document in scenario.Objects()) await CreateAsync(document);
        });
        await GrantWritersAsync();
        await Parallel.ForEachAsync(scenarios, Concurrency, async (scenario, _) => await CompareAsync(scenario));

        output.WriteLine(string.Join('\n', _counts.OrderBy(count => count.Key)));
        Assert.True(_differences.IsEmpty, $"{_differences.Count} differ:\n{string.Join('\n', _differences.Take(10))}");
        // Each check must have had both outcomes often.
        Assert.Equal(6, _counts.Count(count => count.Value >= SeedCount / 4));
    }

    private async Task CompareAsync(RbacScenario scenario)
    {
        for (var round = 0; round < 12; round++)
        {
            var review = scenario.NextReview();
            var (real, ours) = await _servers.SendAsync(HttpMethod.Post, Reviews, review);
            Assert.True(real.IsSuccess && ours.IsSuccess, $"{review}\nreal: {real}\nours: {ours}");
            Compare("review", review.ToJsonString(), IsAllowed(real), IsAllowed(ours));
        }

        for (var round = 0; round < 6; round++)
        {
            var user = scenario.NextUser();
            var (method, path) = scenario.NextRequest();
            var body = method == HttpMethod.Get || method == HttpMethod.Delete ? null : new JsonObject();
            var (real, ours) = await _servers.SendAsync(method, path, body, headers: user.Headers);
            Compare("request", $"{user.Name} {method} {path}: {real}; {ours}", real.Code != 403, ours.Code != 403);
            if (real.Code == 403 && ours.Code == 403)
            {
                // Kubernetes appends the bound roles that do not exist, and we append the remedy.
                Assert.StartsWith(real.Body.Text("message").Split(": RBAC: ")[0], ours.Body.Text("message"));
            }
        }

        for (var round = 0; round < 4; round++)
        {
            var user = scenario.NextUser();
            var grant = scenario.NextGrant();
            var (real, ours) = await _servers.SendAsync(
                HttpMethod.Post, $"{PathOf(grant)}?dryRun=All", grant, headers: user.Headers);
            Compare("grant", $"{user.Name} {grant.ToJsonString()}: {real}; {ours}", real.IsSuccess, ours.IsSuccess);
        }
    }

    private void Compare(string check, string label, bool real, bool ours)
    {
        _counts.AddOrUpdate((check, real), 1, (_, count) => count + 1);
        if (real != ours) _differences.Add($"{check} allowed there: {real}, {label}");
    }

    // Lets every user create roles and bindings. The real server caches each of the four kinds separately, so this also
    // waits until it has seen the last object of each.
    private async Task GrantWritersAsync()
    {
        (string Kind, string Scope, string Verb)[] roles =
            [("ClusterRole", "", "create"), ("Role", RbacScenario.Namespaces[0], "last")];
        foreach (var (kind, scope, verb) in roles)
        {
            var head = $"apiVersion: {RbacScenario.Group}/v1, metadata: {{name: rbac-writers, namespace: '{scope}'}}";
            await CreateAsync(Seeds.Parse($"{{{head}, kind: {kind},"
                + $" rules: [{{verbs: [{verb}], apiGroups: [{RbacScenario.Group}], resources: ['*']}}]}}"));
            await CreateAsync(Seeds.Parse($"{{{head}, kind: {kind}Binding,"
                + $" roleRef: {{kind: {kind}, name: rbac-writers}},"
                + " subjects: [{kind: Group, name: 'system:authenticated'}]}"));
            var review = Seeds.Parse("{spec: {groups: ['system:authenticated'], resourceAttributes:"
                + $" {{verb: {verb}, group: {RbacScenario.Group}, resource: roles, namespace: '{scope}'}}}}}}");
            await Eventually.BecomesAsync(
                () => _servers.SendAsync(HttpMethod.Post, Reviews, review),
                both => IsAllowed(both.Real) && IsAllowed(both.Ours));
        }
    }

    private async Task CreateAsync(JsonObject document)
    {
        var (real, ours) = await _servers.SendAsync(HttpMethod.Post, PathOf(document), document);
        Assert.True(real.IsSuccess && ours.IsSuccess, $"{document}\nreal: {real}\nours: {ours}");
    }

    private static bool IsAllowed(Response review) => review.Body.Flag("status", "allowed") == true;

    private static string PathOf(JsonObject document) =>
        ServerPair.ResourceOf(document).Path(document.TextOrNull("metadata", "namespace"));
}
