using System.Text.Json.Nodes;
using ControlPlane.Conformance.Workloads;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Differential;

/// <summary>
/// Gives our controllers and kube-controller-manager the same custom objects, autoscalers, budgets and mock adapter.
/// No operator runs, so each object keeps its pods and its status.
/// </summary>
public sealed class AutoscalerDifferentialTests : IAsyncDisposable
{
    private const string Space = "namespaces/" + ServerPair.Namespace;
    private const string Autoscalers = $"/apis/autoscaling/v2/{Space}/horizontalpodautoscalers";
    private const string Budgets = $"/apis/policy/v1/{Space}/poddisruptionbudgets";
    private const string Workers = $"/apis/example.com/v1/{Space}/workers";
    private const string OurUser = "system:apiserver";
    private const string Valid = "ValidMetricFound";
    private const string Worker = "apiVersion: example.com/v1, kind: Worker";

    // A metric is "SOURCE TARGET: VALUES". The outcome is the sizes that the target gets, and the status's reason.
    private static readonly Case[] Cases =
    [
        new("average-up", 2, ["external averageValue=10: 25 10"], "4", Valid),
        new("average-down", 4, ["external averageValue=10: 15"], "2", Valid),
        new("average-close", 2, ["external averageValue=10: 22"], "", Valid),
        new("average-zero", 3, ["external averageValue=10: 0"], "1", Valid),
        new("units", 2, ["external averageValue=500m: 1500m"], "3", Valid),
        new("value-up", 2, ["external value=1k: 1500"], "3", Valid),
        new("value-pending", 3, ["external value=10: 20"], "4", Valid) { PendingCount = 1 },
        new("steps", 1, ["external averageValue=1: 1M"], "4 8 9", Valid) { HasBehavior = false },
        new("stabilized", 4, ["external averageValue=10: 1"], "", Valid) { HasBehavior = false },
        new("object-value", 2, ["object value=10: 20"], "4", Valid),
        new("object-average", 4, ["object averageValue=10: 21"], "3", Valid),
        new("namespace", 2, ["namespace value=10: 15"], "3", Valid),
        new("pods-up", 2, ["pods averageValue=10: 30 10"], "4", Valid),
        new("pods-down", 3, ["pods averageValue=10: 4 3 3"], "1", Valid),
        new("pods-missing", 3, ["pods averageValue=10: 2 2 ?"], "2", Valid),
        new("pods-pending", 3, ["pods averageValue=10: 14 14 90"], "", Valid) { PendingCount = 1 },
        new("memory", 2, ["memory averageValue=1M: 2M 1M"], "3", Valid),
        new("highest", 2, ["external averageValue=10: 30", "object value=10: 20"], "4", Valid),
        new("external-error", 3, ["external averageValue=10: error"], "", "FailedGetExternalMetric"),
        new("external-empty", 3, ["external value=10:"], "", "FailedGetExternalMetric"),
        new("external-garbage", 3, ["external value=10: many"], "", "FailedGetExternalMetric"),
        new("object-error", 3, ["object value=10: error"], "", "FailedGetObjectMetric"),
        new("object-empty", 3, ["object averageValue=10:"], "", "FailedGetObjectMetric"),
        new("object-twice", 3, ["object value=10: 1 2"], "", "FailedGetObjectMetric"),
        new("pods-error", 3, ["pods averageValue=10: error"], "", "FailedGetPodsMetric"),
        new("pods-empty", 3, ["pods averageValue=10:"], "", "FailedGetPodsMetric"),
        new("partial-up", 2, ["object value=1: error", "external averageValue=10: 40"], "4", Valid),
        new("partial-down", 3, ["object value=1: error", "external averageValue=10: 1"], "", "FailedGetObjectMetric"),
        new("above-bounds", 11, ["external value=1: error"], "9", "FailedGetExternalMetric"),
        new("at-zero", 0, ["unused value=1: 50"], "", "ScalingDisabled"),
        new("no-selector", 2, ["unused value=1: 50"], "", "InvalidSelector") { Selector = "" },
        new("bad-selector", 2, ["unused value=1: 50"], "", "FailedGetScale") { Selector = "a in" },
        new("pool", 2, ["external averageValue=10: 30"], "3", Valid)
        {
            Target = "apiVersion: pools.example.com/v1, kind: Pool",
        },
        new("no-kind", 2, ["unused value=1: 50"], "", "FailedGetScale") { Target = Worker + "x" },
        new("no-scale", 2, ["unused value=1: 50"], "", "FailedGetScale") { Target = Worker + "less" },
        new("global", 2, ["unused value=1: 50"], "", "FailedGetScale") { Target = Worker + "set" },
    ];

    private readonly ServerPair _servers = new();
    private readonly Scratch _scratch = new();

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "operators")]
    public async Task Custom_kinds_are_scaled_and_budgeted_alike_also_when_the_adapter_fails_or_returns_nothing()
    {
        await _servers.StartAsync();
        await using var adapter = await MockAdapter.StartAsync(ServerPair.Namespace);
        await using var agent = MockAdapter.StartAgent(_scratch, _servers.KubeConfig);
        await InstallAsync(adapter);
        var poolSizes = adapter.ServePool("pool", 2);
        foreach (var one in Cases) await CreateAsync(one, adapter);
        await using var controllers = _servers.StartRealControllers(
            ["horizontal-pod-autoscaler-controller", "disruption-controller"],
            "--horizontal-pod-autoscaler-sync-period=5s", "--kube-api-qps=500", "--kube-api-burst=500");

        foreach (var one in Cases) await AssertAlikeAsync(one);
        Assert.Equal([3, 3], poolSizes.Values);
        var requests = adapter.Requests.Keys.ToLookup(one => one.User == OurUser, one => one.Request);
        Assert.Equal(requests[false].Order(), requests[true].Order());

        // An adapter that fails holds the size, and one that recovers is used again.
        adapter.Serve(MockAdapter.External, "average-up", "");
        adapter.Serve(MockAdapter.External, "external-error", "50");
        await AssertAlikeAsync(Named("average-up") with { Reason = "FailedGetExternalMetric" });
        await AssertAlikeAsync(Named("external-error") with { Sizes = "5", Reason = Valid });

        await AssertBudgetAsync("average-down", "maxUnavailable: 1", "2 1 3 SufficientPods");
        await AssertBudgetAsync("pods-up", "minAvailable: 75%", "4 3 0 InsufficientPods");
        await AssertBudgetAsync("pool", "maxUnavailable: 2", "3 1 1 SufficientPods");
        await AssertBudgetAsync("no-scale", "maxUnavailable: 1", "0 0 0 SyncFailed");
        const string AdapterPod = "/api/v1/namespaces/default/pods/adapter";
        await _servers.SendAsync(HttpMethod.Delete, AdapterPod, null);
        await BothBecomeAsync(AdapterPod, "NotFound", status => status.Text("reason"));
    }

    public async ValueTask DisposeAsync()
    {
        await _servers.DisposeAsync();
        _scratch.Dispose();
    }

    private static Case Named(string name) => Cases.Single(one => one.Name == name);

    private async Task InstallAsync(MockAdapter adapter)
    {
        foreach (var definition in (string[])[MockAdapter.Definition("Worker"),
            MockAdapter.Definition("Workerless", hasScale: false), MockAdapter.Definition("Workerset", "Cluster")])
        {
            await _servers.CreateAsync(Seeds.Parse(definition));
        }

        // kube-apiserver has no node, so its Service leads to the adapter directly.
        var direct = Seeds.Parse("{metadata: {name: backend}, spec: {type: ExternalName, externalName: 127.0.0.1}}");
        await _servers.SendEachAsync(
            HttpMethod.Post, "/api/v1/namespaces/default/services", direct, Seeds.Parse(adapter.Deployment[0]));
        await _servers.SendAsync(
            HttpMethod.Post, "/api/v1/namespaces/default/pods", Seeds.Parse(adapter.Deployment[1]));
        foreach (var api in MockAdapter.Apis) await _servers.CreateAsync(Seeds.Parse(adapter.ApiService(api)));
        foreach (var api in MockAdapter.Apis)
        {
            var name = string.Join('.', api.Split('/').Reverse());
            await BothBecomeAsync($"/apis/apiregistration.k8s.io/v1/apiservices/{name}", "all checks passed",
                service => service.Items("status", "conditions").FirstOrDefault().Text("message"));
        }

        await BothBecomeAsync("/apis/example.com/v1/workersets", "WorkersetList", list => list.Text("kind"));
    }

    private async Task CreateAsync(Case one, MockAdapter adapter)
    {
        var body = $"metadata: {{name: {one.Name}}}, spec: {{size: {one.Size}}}, "
            + $"status: {{size: {one.Size}, pods: '{one.Selector ?? $"app={one.Name}"}'}}";
        var path = one.Name switch
        {
            "no-scale" => $"/apis/example.com/v1/{Space}/workerlesss",
            "global" => "/apis/example.com/v1/workersets",
            _ => Workers,
        };
        var isStored = one.Name is not ("pool" or "no-kind");
        var (real, ours) = await _servers.SendAsync(
            HttpMethod.Post, path, Seeds.Parse($"{{{(isStored ? one.Target : Worker)}, {body}}}"));
        Assert.True(real.IsSuccess && ours.IsSuccess, $"{real} there, {ours} here");
        for (var index = 0; index < one.Size; index++)
        {
            await _servers.SendEachAsync(HttpMethod.Post, $"/api/v1/{Space}/pods", Pod(real), Pod(ours));
            if (index >= one.Size - one.PendingCount) continue;
            await _servers.SendAsync(HttpMethod.Patch, $"/api/v1/{Space}/pods/{one.Name}-{index}/status",
                Seeds.Parse("{status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}}"));

            JsonObject Pod(Response owner) => Seeds.Parse($"{{metadata: {{name: {one.Name}-{index}, "
                + $"labels: {{app: {one.Name}}}, ownerReferences: [{{{one.Target}, name: {one.Name}, controller: true, "
                + $"uid: '{(isStored ? owner.Body.Text("metadata", "uid") : one.Name)}'}}]}}, "
                + "spec: {schedulerName: none, containers: [{name: a, image: none}]}}");
        }

        var metrics = string.Join(", ", one.Metrics.Select(metric => Serve(one.Name, metric, adapter)));
        var behavior = one.HasBehavior ? ", behavior: {scaleDown: {stabilizationWindowSeconds: 0}}" : "";
        await _servers.CreateAsync(Seeds.Parse("{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, "
            + $"metadata: {{name: {one.Name}}}, spec: {{scaleTargetRef: {{{one.Target}, name: {one.Name}}}, "
            + $"maxReplicas: 9, metrics: [{metrics}]{behavior}}}}}"));
    }

    // Serves a metric, and returns its entry in the spec.
    private static string Serve(string name, string metric, MockAdapter adapter)
    {
        var parts = metric.Split([' ', '=', ':'], 4);
        var values = parts[3].Trim();
        var target = $"target: {{type: {char.ToUpperInvariant(parts[1][0])}{parts[1][1..]}, {parts[1]}: {parts[2]}}}";
        var source = $"metric: {{name: {name}, selector: {{matchLabels: {{queue: a}}}}}}, {target}";
        switch (parts[0])
        {
            case "pods":
                adapter.Serve(MockAdapter.Custom, $"pods/*/{name}", values, name);
                return $"{{type: Pods, pods: {{{source}}}}}";
            case "object":
                adapter.Serve(MockAdapter.Custom, $"workers.example.com/w/{name}", values);
                return $"{{type: Object, object: {{{source}, describedObject: {{{Worker}, name: w}}}}}}";
            case "namespace":
                adapter.Serve(MockAdapter.Custom, $"metrics/{name}", values);
                return $"{{type: Object, object: {{{source}, "
                    + "describedObject: {apiVersion: v1, kind: Namespace, name: other}}}";
            case "memory":
                adapter.Serve(MockAdapter.Resources, "pods", values, name);
                return $"{{type: Resource, resource: {{name: memory, {target}}}}}";
            default:
                adapter.Serve(MockAdapter.External, name, values);
                return $"{{type: External, external: {{{source}}}}}";
        }
    }

    private async Task AssertAlikeAsync(Case one)
    {
        var sizes = one.Sizes.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        var size = sizes.LastOrDefault($"{one.Size}");
        var current = one.Reason == "FailedGetScale" ? "0" : size;
        var path = $"{Autoscalers}/{one.Name}";
        var (real, ours) = await BothBecomeAsync(path, $"{one.Reason} {current}", autoscaler =>
            $"{ReasonOf(autoscaler, "ScalingActive") ?? ReasonOf(autoscaler, "AbleToScale")} "
            + $"{autoscaler.Number("status", "currentReplicas") ?? 0}");
        Assert.Null(StoredForms.FirstDifference(Measured(real), Measured(ours)));
        if (one.Target == Worker)
        {
            await BothBecomeAsync($"{Workers}/{one.Name}", size, worker => $"{worker.Number("spec", "size")}");
        }

        await BothBecomeAsync(
            $"/api/v1/{Space}/events?fieldSelector=involvedObject.name={one.Name},reason=SuccessfulRescale", one.Sizes,
            events => string.Join(' ', events.Items("items")
                .Select(rescale => rescale.Text("message").Split(' ', ';')[2]).Order()));
        var (realTable, ourTable) = await _servers.SendAsync(
            HttpMethod.Get, path, null, headers: [("Accept", "application/json;as=Table;v=v1;g=meta.k8s.io")]);
        Assert.Equal(TargetsIn(realTable), TargetsIn(ourTable));

        JsonObject Measured(Response response) => new()
        {
            [one.Name] = response.Body.At("status", "currentMetrics")?.DeepClone() ?? new JsonArray(),
            ["limited"] = ReasonOf(response.Body, "ScalingLimited"),
        };

        static string TargetsIn(Response table) => $"{table.Body["rows"]![0]!["cells"]![2]}";
    }

    private async Task AssertBudgetAsync(string name, string rule, string expected)
    {
        await _servers.CreateAsync(Seeds.Parse("{apiVersion: policy/v1, kind: PodDisruptionBudget, "
            + $"metadata: {{name: {name}}}, spec: {{{rule}, selector: {{matchLabels: {{app: {name}}}}}}}}}"));
        await BothBecomeAsync($"{Budgets}/{name}", expected, budget =>
            $"{budget.Number("status", "expectedPods")} {budget.Number("status", "desiredHealthy")} "
            + $"{budget.Number("status", "disruptionsAllowed")} {ReasonOf(budget, "DisruptionAllowed")}");
    }

    private static string? ReasonOf(JsonObject document, string type) =>
        document.Items("status", "conditions").FirstOrDefault(one => one.Text("type") == type).TextOrNull("reason");

    private async Task<(Response Real, Response Ours)> BothBecomeAsync(
        string path, string expected, Func<JsonObject, string> read)
    {
        var last = await _servers.SendAsync(HttpMethod.Get, path, null);
        await Eventually.UntilAsync(
            async () =>
            {
                last = await _servers.SendAsync(HttpMethod.Get, path, null);
                return read(last.Real.Body) == expected && read(last.Ours.Body) == expected;
            },
            () => $"{path} should be \"{expected}\", but is \"{read(last.Real.Body)}\" there and "
                + $"\"{read(last.Ours.Body)}\" here\n{last.Real.Body["status"]}\n{last.Ours.Body["status"]}");
        return last;
    }

    private sealed record Case(string Name, int Size, string[] Metrics, string Sizes, string Reason)
    {
        public string Target { get; init; } = Worker;

        public string? Selector { get; init; }

        public int PendingCount { get; init; }

        /// <summary>Whether it scales down without a stabilization window.</summary>
        public bool HasBehavior { get; init; } = true;
    }
}
