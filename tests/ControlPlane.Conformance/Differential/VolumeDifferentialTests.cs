using System.Text.Json.Nodes;
using ControlPlane.Harness;
using Objects = System.Collections.Generic.Dictionary<string, System.Text.Json.Nodes.JsonObject>;

namespace ControlPlane.Conformance.Differential;

/// <summary>
/// Applies seeded writes to claims, volumes, classes and namespaces on our server and on kube-apiserver with
/// kube-controller-manager, and compares the objects after each. The scenarios advance together, one write per round.
/// </summary>
public sealed class VolumeDifferentialTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string AttributesClasses = "/apis/storage.k8s.io/v1/volumeattributesclasses";

    private static readonly string[] Controllers =
    [
        "persistentvolume-binder-controller", "persistentvolume-protection-controller", "namespace-controller",
        "persistentvolumeclaim-protection-controller", "volumeattributesclass-protection-controller",
    ];

    private static readonly string[] Collections =
    [
        "/api/v1/persistentvolumeclaims", VolumeScenario.Volumes, VolumeScenario.Classes, AttributesClasses,
        "/api/v1/pods", "/api/v1/secrets", "/api/v1/namespaces",
    ];

    private static readonly string[] ComparedFields =
    [
        "metadata.annotations", "metadata.finalizers", "status.phase", "status.capacity", "status.accessModes",
        "status.currentVolumeAttributesClassName", "spec.volumeName", "spec.storageClassName", "spec.resources",
        "spec.claimRef.name",
    ];

    // Its own servers, because the controllers would act on the objects of other tests.
    private readonly ServerPair _servers = new();
    private readonly SortedDictionary<string, int> _transitions = [];
    private List<VolumeScenario> _scenarios = [];
    private (Objects Real, Objects Ours) _state = ([], []);
    private int _barrierCount;

    public ValueTask DisposeAsync() => _servers.DisposeAsync();

    [SlowFact]
    public Task Claims_volumes_and_namespaces_agree_with_kubernetes_after_each_write() => CompareAsync(0, 36, 16);

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "volumes")]
    public Task They_agree_in_more_and_longer_sequences() => CompareAsync(100, 60, 40);

    private async Task CompareAsync(int firstSeed, int seedCount, int roundCount)
    {
        await _servers.StartAsync();
        await using var controllers = _servers.StartRealControllers(
            Controllers, "--pvclaimbinder-sync-period=250ms", "--kube-api-qps=2000", "--kube-api-burst=2000");
        _scenarios = [.. Enumerable.Range(firstSeed, seedCount).Select(seed => new VolumeScenario(seed))];
        await SetUpAsync();
        for (var round = 0; round < roundCount; round++)
        {
            await StepAsync(scenario => [scenario.Next(_state.Real)], _ => true);
        }

        // Pods and held claims remain, and so does everything else in a namespace that has a pod.
        await SendAsync(new("DELETE", $"{AttributesClasses}/fast"));
        await SendAsync(new("DELETE", $"{AttributesClasses}/slow"));
        await StepAsync(scenario => [new("DELETE", $"/api/v1/namespaces/{scenario.Namespace}")],
            real => NamespacesIn(real).All(one => one.Count("status", "conditions") > 0));
        Assert.Contains(_state.Real.Keys, path => path.EndsWith("/secrets/witness"));
        await StepAsync(scenario => scenario.Unblock(_state.Real), real => !NamespacesIn(real).Any());

        output.WriteLine(string.Join('\n', _transitions));
        Assert.All((string[])
        [
            "claim Pending -> Bound", "claim Bound -> Lost", "claim Lost -> Bound", "claim Bound -> Bound, deleted",
            "volume Bound -> Released", "volume Released -> Bound", "volume Released -> Available",
        ], transition => Assert.Contains(transition, _transitions.Keys));
    }

    private async Task SetUpAsync()
    {
        await SendAsync(new("POST", "/api/v1/nodes", "metadata: {name: node1}"));
        await SendAsync(new("POST", VolumeScenario.Classes, "{provisioner: d.test, metadata: {name: standard, "
            + "annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}}"));
        foreach (var name in (string[])["fast", "slow"])
        {
            await SendAsync(new("POST", AttributesClasses,
                $"{{metadata: {{name: {name}}}, driverName: d.test, parameters: {{a: b}}}}"));
        }

        foreach (var name in _scenarios.Select(scenario => scenario.Namespace))
        {
            var path = $"/api/v1/namespaces/{name}";
            await SendAsync(new("POST", "/api/v1/namespaces", $"metadata: {{name: {name}}}"));
            await SendAsync(new("POST", $"{path}/secrets", "metadata: {name: witness}"));

            // Our controllers may have created it first.
            var account = Seeds.Parse("metadata: {name: default}");
            await _servers.SendAsync(HttpMethod.Post, $"{path}/serviceaccounts", account);
        }

        await StepAsync(_ => [], _ => true);
    }

    /// <param name="isComplete">Whether the real namespace controller, which is slow to start, has acted.</param>
    private async Task StepAsync(
        Func<VolumeScenario, IEnumerable<VolumeWrite>> writesOf, Func<Objects, bool> isComplete)
    {
        var before = _state.Real;
        await Task.WhenAll(_scenarios.Select(async scenario =>
        {
            foreach (var write in writesOf(scenario).ToList())
            {
                scenario.History.Add($"{write}");
                await SendAsync(write, scenario);
            }
        }));

        var previous = new SortedDictionary<string, string>();
        var report = "";
        await Eventually.UntilAsync(async () =>
        {
            await AwaitResyncAsync();
            _state = await ListAsync();
            var real = Summarize(_state.Real);
            var isStable = real.SequenceEqual(previous);
            previous = real;
            report = Differences(real, Summarize(_state.Ours));
            return isStable && report == "" && isComplete(_state.Real);
        }, () => report == "" ? "Kubernetes has not finished" : report);
        CountTransitions(before);
    }

    private async Task SendAsync(VolumeWrite write, VolumeScenario? scenario = null)
    {
        var method = new HttpMethod(write.Method);
        var (real, ours) = write.Body is null ? await _servers.SendAsync(method, write.Path, null)
            : await _servers.SendEachAsync(method, write.Path, BodyFor(_state.Real), BodyFor(_state.Ours));

        // Only a change of a claim's size may be rejected.
        var isExpected = real.IsSuccess || write.Body?.StartsWith("spec: {resources") == true;
        Assert.True(isExpected && real.Code == ours.Code,
            $"{write}\nreal: {real}\nours: {ours}\n{string.Join('\n', scenario?.History ?? [])}");

        JsonObject BodyFor(Objects objects) => Seeds.Parse(
            write.Body.Replace("$UID", $"'{objects.GetValueOrDefault(write.UidOf ?? "").Text("metadata", "uid")}'"));
    }

    // Kubernetes offers a new volume to the pending claims only in its periodic resync. So once a claim that was
    // already pending gets one, every other claim has been queued too.
    private async Task AwaitResyncAsync()
    {
        const string Claims = $"/api/v1/namespaces/{ServerPair.Namespace}/persistentvolumeclaims";
        const string Spec = "storageClassName: standard, accessModes: [ReadWriteMany]";
        var name = $"barrier{_barrierCount++}";
        await SendAsync(new("POST", Claims,
            $"{{metadata: {{name: {name}}}, spec: {{{Spec}, resources: {{requests: {{storage: 1Mi}}}}}}}}"));
        await UntilAsync(claim => claim.At("metadata", "annotations") is not null);
        await SendAsync(new("POST", VolumeScenario.Volumes, $"{{metadata: {{name: {name}}}, "
            + $"spec: {{{Spec}, capacity: {{storage: 1Mi}}, hostPath: {{path: /none}}}}}}"));
        await UntilAsync(claim => claim.Text("status", "phase") == "Bound");
        await SendAsync(new("DELETE", $"{Claims}/{name}"));
        await SendAsync(new("DELETE", $"{VolumeScenario.Volumes}/{name}"));

        Task UntilAsync(Func<JsonObject, bool> holds) => Eventually.UntilAsync(
            async () => holds((await _servers.SendAsync(HttpMethod.Get, $"{Claims}/{name}", null)).Real.Body),
            () => $"kube-controller-manager has not processed {name}");
    }

    private async Task<(Objects Real, Objects Ours)> ListAsync()
    {
        Objects real = [];
        Objects ours = [];
        foreach (var collection in Collections)
        {
            var both = await _servers.SendAsync(HttpMethod.Get, collection, null);
            Assert.True(both.Real.IsSuccess && both.Ours.IsSuccess, $"{collection}: {both}");
            Add(real, collection, both.Real);
            Add(ours, collection, both.Ours);
        }

        return (real, ours);

        void Add(Objects objects, string collection, Response list)
        {
            foreach (var item in list.Body.Items("items"))
            {
                var space = item.Text("metadata", "namespace");
                var parent = space == "" ? collection : collection.Replace("/v1/", $"/v1/namespaces/{space}/");
                var path = $"{parent}/{item.Text("metadata", "name")}";
                if (collection == AttributesClasses || ScenarioOf(path) is not null) objects[path] = item;
            }
        }
    }

    private VolumeScenario? ScenarioOf(string path) =>
        _scenarios.Find(scenario => path.Split('/', '-').Contains(scenario.Namespace));

    private static IEnumerable<JsonObject> NamespacesIn(Objects objects) =>
        objects.Where(pair => pair.Key.Split('/') is [_, _, _, "namespaces", _]).Select(pair => pair.Value);

    private static SortedDictionary<string, string> Summarize(Objects objects)
    {
        var uids = objects.Values.Select(one => one.Text("metadata", "uid")).ToHashSet();
        return new(objects.ToDictionary(pair => pair.Key, pair => Describe(pair.Key, pair.Value)));

        string Describe(string path, JsonObject item)
        {
            var deleted = item.Metadata().Has("deletionTimestamp") ? "deleted" : "";
            if (path.Contains("/pods/")) return deleted;
            var uid = item.Text("spec", "claimRef", "uid");
            var owner = uids.Contains(uid) ? "of a claim" : "of a former claim";
            var fields = ComparedFields.Where(field => item.At(field.Split('.')) is not null)
                .Select(field => $"{field}={Canonical(item.At(field.Split('.'))!)}");
            return $"{deleted} {string.Join(' ', fields)} {(uid == "" ? "" : owner)}";
        }

        static string Canonical(JsonNode value) => value switch
        {
            JsonObject map => string.Join(',', map.Select(pair => $"{pair.Key}:{Canonical(pair.Value!)}").Order()),
            _ => value.ToJsonString(),
        };
    }

    private string Differences(SortedDictionary<string, string> real, SortedDictionary<string, string> ours)
    {
        var paths = real.Keys.Union(ours.Keys)
            .Where(path => real.GetValueOrDefault(path) != ours.GetValueOrDefault(path));
        return string.Join("\n\n", paths.GroupBy(ScenarioOf).Take(3).Select(group => string.Join('\n',
        [
            .. group.Key?.History ?? [],
            .. group.Select(path => $"{path}\n  real: {real.GetValueOrDefault(path, "absent")}\n"
                + $"  ours: {ours.GetValueOrDefault(path, "absent")}"),
        ])));
    }

    private void CountTransitions(Objects before)
    {
        foreach (var (path, item) in _state.Real.Where(pair => pair.Key.Contains("/persistentvolume")))
        {
            if (!before.TryGetValue(path, out var old) || StateOf(old) == StateOf(item)) continue;
            var transition = $"{(path.Contains("claims/") ? "claim" : "volume")} {StateOf(old)} -> {StateOf(item)}";
            _transitions[transition] = _transitions.GetValueOrDefault(transition) + 1;
        }

        static string StateOf(JsonObject item) =>
            item.Text("status", "phase") + (item.Metadata().Has("deletionTimestamp") ? ", deleted" : "");
    }
}
