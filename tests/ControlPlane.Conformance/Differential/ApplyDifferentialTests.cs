using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Differential;

/// <summary>Sends random sequences of applies and updates by several managers to both servers.</summary>
[Collection(nameof(SharedServers))]
public sealed class ApplyDifferentialTests(SharedServers shared, ITestOutputHelper output)
{
    private const int SeedCount = 280;

    // With more, an object could exceed the limit of update entries, and which are merged depends on the clock.
    private const int StepCount = 10;

    private const string Namespace = "apply", ApplyType = "application/apply-patch+yaml";

    private static readonly string[] Managers = ["a", "b", "kubectl"];

    private readonly ServerPair _servers = shared.Pair;
    private readonly ConcurrentDictionary<int, int> _countsByCode = [];

    [SlowFact]
    public async Task Objects_managedFields_and_conflicts_equal_those_of_the_real_server()
    {
        await _servers.StartAsync();
        await _servers.CreateAsync(
            Seeds.Parse($"{{apiVersion: v1, kind: Namespace, metadata: {{name: {Namespace}}}}}"));
        foreach (var definition in ApplyTemplates.Definitions())
        {
            await _servers.CreateAsync(definition);
            var path = ServerPair.ResourceOf(definition).Path(null, definition.Text("metadata", "name"));
            await Eventually.BecomesAsync(
                () => _servers.SendAsync(HttpMethod.Get, path, null),
                both => both.Real.Body.Items("status", "conditions").Any(
                    condition => condition.Text("type") == "Established" && condition.Text("status") == "True"));
        }

        var failures = new ConcurrentBag<string>();
        await Parallel.ForAsync(0, SeedCount, new ParallelOptions { MaxDegreeOfParallelism = 12 }, async (seed, _) =>
        {
            if (await RunAsync(seed) is { } failure) failures.Add(failure);
        });

        output.WriteLine($"responses by status code: {string.Join(", ", _countsByCode.OrderBy(one => one.Key))}");
        Assert.True(failures.IsEmpty, $"{failures.Count} seeds differ:\n{string.Join("\n\n", failures.Order())}");
        Assert.InRange(_countsByCode[200], SeedCount * 4, int.MaxValue);
        Assert.InRange(_countsByCode[409], SeedCount / 2, int.MaxValue);
    }

    private static Step NextStep(ApplyTemplate kind, string name, JsonObject? current, Random random)
    {
        var exists = current is not null;
        var version = kind.ApiVersions[random.Next(kind.ApiVersions.Length)];
        var collection = $"/{(version == "v1" ? "api" : "apis")}/{version}/namespaces/{Namespace}/{kind.Plural}";
        var query = $"?fieldManager={Managers[random.Next(Managers.Length)]}";
        var body = ApplyTemplate.Generate(Seeds.Parse(kind.Template), random)!.AsObject();
        body["apiVersion"] = version;
        body["kind"] = kind.Kind;
        body["metadata"] = ApplyTemplate.Generate(Seeds.Parse(ApplyTemplates.Metadata), random);
        body.Metadata()["name"] = name;
        if (!exists && random.Next(2) == 0)
        {
            // As client-side apply does.
            var manifest = body.ToJsonString();
            body.Metadata().ObjectOrNew("annotations")["kubectl.kubernetes.io/last-applied-configuration"] = manifest;
            return new(HttpMethod.Post, collection + query, body, "application/json");
        }

        var subresource = exists && kind.Subresources.Length > 0 && random.Next(3) == 0
            ? "/" + kind.Subresources[random.Next(kind.Subresources.Length)]
            : "";
        if (subresource == "/scale")
        {
            // Always a new count. If it stays the same, the real server splits its owner's entry in two.
            var replicas = (current.Number("spec", "replicas") + random.Next(1, 3)) % 3;
            body = Seeds.Parse($"{{apiVersion: autoscaling/v1, kind: Scale, metadata: {{name: {name}}},"
                + $" spec: {{replicas: {replicas}}}}}");
        }

        var path = $"{collection}/{name}{subresource}{query}";
        if (exists && random.Next(12) == 0) path += "&dryRun=All";
        return (exists ? random.Next(20) : 19) switch
        {
            0 when subresource == "" => new(HttpMethod.Patch, path, Seeds.Parse("metadata: {managedFields: [{}]}")),
            < 3 when !kind.IsCustom && !kind.HasController => new(HttpMethod.Put, path, body, "application/json"),
            < 5 when !kind.IsCustom => new(HttpMethod.Patch, path, body, "application/strategic-merge-patch+json"),
            < 7 => new(HttpMethod.Patch, path, body),
            // The real server responds to an apply to a custom object's scale with 500.
            _ when kind.IsCustom && subresource == "/scale" => new(HttpMethod.Patch, path, body),
            < 13 => new(HttpMethod.Patch, path + "&force=true", body, ApplyType),
            _ => new(HttpMethod.Patch, path, body, ApplyType),
        };
    }

    // Entries are ordered by time, so key them by their identity instead.
    private static JsonObject Comparable(JsonObject response, ApplyTemplate kind)
    {
        var document = response.DeepClone().AsObject();
        var entries = document.Items("metadata", "managedFields")
            .Where(entry => !kind.HasController || entry.Text("subresource") != "status")
            .Select(entry => KeyValuePair.Create(
                string.Join(' ', ((string[])["manager", "operation", "apiVersion", "subresource"]).Select(
                    name => entry.Text(name))),
                entry["fieldsV1"]?.DeepClone()));
        document["entries"] = new JsonObject(entries);
        document.Metadata().Remove("managedFields");
        if (!kind.HasController) return document;
        document.Remove("status");
        // On Kubernetes, a Deployment's generation also counts changes of its annotations.
        document.Metadata().Remove("generation");
        return document;
    }

    // The order of several conflicts varies on the real server.
    private static string Conflicts(Response response) =>
        string.Join('\n', response.Body.Items("details", "causes")
            .Select(cause => $"{cause.Text("reason")} {cause.Text("message")} {cause.Text("field")}")
            .Concat(response.Body.Text("message").Replace("conflicts: ", "conflicts:\n").Split('\n'))
            .Order(StringComparer.Ordinal));

    /// <returns>The steps up to the first difference, or null if there is none.</returns>
    private async Task<string?> RunAsync(int seed)
    {
        var random = new Random(seed);
        var kind = ApplyTemplates.All[seed % ApplyTemplates.All.Length];
        var log = new List<Step>();
        (string Real, string Ours)? versions = null;
        JsonObject? current = null;
        while (log.Count < StepCount)
        {
            var step = NextStep(kind, $"seed-{seed}", current, random);
            log.Add(step);
            var (real, ours) = await _servers.SendAsync(step.Method, step.Path, step.Body, step.Type);
            _countsByCode.AddOrUpdate(real.Code, 1, (_, count) => count + 1);
            // The real server rejects an apply that removes the last part of a custom object's map or list.
            if (kind.IsCustom && step.Type == ApplyType && ours.IsSuccess
                && real.Body.Text("message").Contains("Invalid value: \"null\"", StringComparison.Ordinal))
            {
                return null;
            }

            // There, the default of a removed volume source stays, and is rejected beside the new source (ADR 275).
            if (step.Type == ApplyType && ours.IsSuccess
                && real.Body.Text("message").Contains("more than 1 volume type", StringComparison.Ordinal))
            {
                return null;
            }

            if (real.Code != ours.Code) return Failure($"{real} there and {ours} here");
            if (real.Code == 409 && Conflicts(real) != Conflicts(ours))
            {
                return Failure($"{real.Body["message"]} there and {ours.Body["message"]} here");
            }

            if (!real.IsSuccess) continue;
            if (step.Path.Contains("/scale?", StringComparison.Ordinal))
            {
                (real, ours) = await _servers.SendAsync(HttpMethod.Get, step.Path.Split("/scale?")[0], null);
            }

            if (StoredForms.FirstDifference(Comparable(real.Body, kind), Comparable(ours.Body, kind)) is { } difference)
            {
                return Failure(difference);
            }

            if (step.Path.Contains("dryRun", StringComparison.Ordinal)) continue;
            var now = (real.Body.Text("metadata", "resourceVersion"), ours.Body.Text("metadata", "resourceVersion"));
            if (!kind.HasController && now.Item1 == versions?.Real && now.Item2 != versions?.Ours)
            {
                return Failure("the write was a no-op only there");
            }

            versions = now;
            current = real.Body;
        }

        return null;

        string Failure(string difference) => $"seed {seed}, {kind.Kind}: {difference}\n  {string.Join("\n  ", log)}";
    }

    private sealed record Step(
        HttpMethod Method, string Path, JsonObject Body, string Type = "application/merge-patch+json")
    {
        public override string ToString() => $"{Method} {Path} {Type} {Body.ToJsonString()}";
    }
}
