using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Differential;

/// <summary>Compares what only clients without Go's types notice: nulls, and the events of a removed pod.</summary>
[Collection(nameof(SharedServers))]
public sealed class UntypedClientDifferentialTests(SharedServers shared)
{
    private const string Space = "namespaces/untyped", Pods = $"/api/v1/{Space}/pods";

    // Our scheduler leaves such a pod alone, and Kubernetes has none here.
    private const string PodSpec =
        "schedulerName: none, automountServiceAccountToken: false, containers: [{name: a, image: a}]";

    private readonly ServerPair _servers = shared.Pair;
    private readonly Comparison _both = new(shared.Pair);

    [SlowFact]
    public async Task Objects_lists_and_events_have_the_same_nulls()
    {
        const string events = "/apis/events.k8s.io/v1";
        await StartAsync();
        await CompareKindAsync(events, "events", "/api/v1", "eventTime: '2026-01-02T03:04:05.000000Z', action: a, "
            + "reason: r, type: Normal, reportingController: c, reportingInstance: i, regarding: {namespace: untyped}");
        await CompareKindAsync("/api/v1", "events", events, "involvedObject: {namespace: untyped}");
        await CompareKindAsync(
            "/apis/discovery.k8s.io/v1", "endpointslices", null,
            "addressType: IPv4, endpoints: [{addresses: [192.0.2.1]}]");
        await CompareKindAsync("/apis/rbac.authorization.k8s.io/v1", "roles", null, "rules: []");
        _both.AssertNoDifference();
    }

    [SlowFact]
    public async Task A_pods_status_has_the_same_nulls()
    {
        await StartAsync();
        await CreatePodAsync("status", "");
        await _both.SendAsync("PATCH", $"{Pods}/status/status", "{status: {conditions: [{type: A, status: 'True'}]}}");
        await CompareReadsAsync(Pods, "status");
        _both.AssertNoDifference();
    }

    [SlowFact]
    public async Task A_pod_that_is_removed_at_once_is_marked_first()
    {
        await StartAsync();
        await _servers.SendAsync(HttpMethod.Post, "/api/v1/nodes", Seeds.Parse("{metadata: {name: untyped}}"));
        await CompareRemovalAsync("pending", "Pending", "DELETE", "/pending");
        await CompareRemovalAsync("finished", "Succeeded", "DELETE", "/finished");
        await CompareRemovalAsync("forced", "Running", "DELETE", "/forced?gracePeriodSeconds=0");
        await CompareRemovalAsync("evicted", "Pending", "POST", "/evicted/eviction");
        await CompareRemovalAsync("collected", "Pending", "DELETE", "?fieldSelector=metadata.name=collected");
        await _servers.SendAsync(HttpMethod.Delete, "/api/v1/nodes/untyped", null);
    }

    [SlowFact]
    public async Task An_unscheduled_pod_has_no_log()
    {
        await StartAsync();
        await CreatePodAsync("unscheduled", "");
        var (real, ours) = await _servers.SendAsync(HttpMethod.Get, $"{Pods}/unscheduled/log", null);
        Assert.Equal((204, 204), (real.Code, ours.Code));
    }

    private async Task StartAsync()
    {
        await _servers.StartAsync();
        await _servers.SendAsync(HttpMethod.Post, "/api/v1/namespaces", Seeds.Parse("{metadata: {name: untyped}}"));
        await _servers.SendAsync(
            HttpMethod.Post, $"/api/v1/{Space}/serviceaccounts", Seeds.Parse("{metadata: {name: default}}"));
    }

    private async Task CreatePodAsync(string name, string fields)
    {
        var pod = Seeds.Parse($"{{metadata: {{name: {name}}}, spec: {{{fields}{PodSpec}}}}}");
        var (real, ours) = await _servers.SendAsync(HttpMethod.Post, Pods, pod);
        Assert.Equal((201, 201), (real.Code, ours.Code));
    }

    private async Task CompareKindAsync(string writtenIn, string plural, string? readIn, string members)
    {
        var written = $"{writtenIn}/{Space}/{plural}";
        await _both.SendAsync("POST", written, $"{{metadata: {{name: a}}, {members}}}");
        await CompareReadsAsync($"{readIn ?? writtenIn}/{Space}/{plural}", "a");
        await _servers.SendAsync(HttpMethod.Delete, $"{written}/a", null);
    }

    private async Task CompareRemovalAsync(string name, string phase, string method, string path)
    {
        await CreatePodAsync(name, phase == "Pending" ? "" : "nodeName: untyped, ");
        await _servers.SendAsync(
            HttpMethod.Patch, $"{Pods}/{name}/status", Seeds.Parse($"{{status: {{phase: {phase}}}}}"));
        using var real = await WatchAsync(isReal: true, Pods, name);
        using var ours = await WatchAsync(isReal: false, Pods, name);

        var eviction = Seeds.Parse($"{{apiVersion: policy/v1, kind: Eviction, metadata: {{name: {name}}}}}");
        await _servers.SendAsync(new(method), Pods + path, method == "POST" ? eviction : null);

        var expected = await ReadMarkedAsync(real);
        Assert.Equal(["MODIFIED 0 2", "DELETED 0 2"], expected);
        Assert.Equal(expected, await ReadMarkedAsync(ours));
    }

    private async Task CompareReadsAsync(string path, string name)
    {
        var (found, _) = await _both.SendAsync("GET", $"{path}/{name}");
        Assert.Contains(":null", found.Body.ToJsonString());
        await _both.SendAsync("GET", $"{path}?fieldSelector=metadata.name={name}");
        using var real = await WatchAsync(isReal: true, path, name);
        using var ours = await WatchAsync(isReal: false, path, name);
        _both.Compare($"watch {path}", new(200, await NextAsync(real)), new(200, await NextAsync(ours)));
    }

    private async Task<StreamReader> WatchAsync(bool isReal, string path, string name)
    {
        var watch = $"{path}?watch=true&fieldSelector=metadata.name={name}";
        if (isReal)
        {
            // Without a version, kube-apiserver waits for its cache to reach etcd's latest revision. With etcd 3.4,
            // that fails if another kind wrote last, as the server's own lease does. Version 0 starts at the cache.
            await WaitUntilCachedAsync($"{path}/{name}");
            watch += "&resourceVersion=0";
        }

        var response = await _servers.SendRawAsync(isReal, HttpMethod.Get, watch, "application/json");
        return new StreamReader(await response.Content.ReadAsStreamAsync());
    }

    // kube-apiserver responds to a read with a version once its cache has that version.
    private async Task WaitUntilCachedAsync(string path)
    {
        var (stored, _) = await _servers.SendAsync(HttpMethod.Get, path, null);
        var version = stored.Body.Text("metadata", "resourceVersion");
        using var cached = await _servers.SendRawAsync(
            isReal: true, HttpMethod.Get, $"{path}?resourceVersion={version}", "application/json");
        cached.EnsureSuccessStatusCode();
    }

    private static async Task<JsonObject> NextAsync(StreamReader watch)
    {
        using var deadline = TestTimeout.CreateSource();
        return JsonNode.Parse((await watch.ReadLineAsync(deadline.Token))!)!.AsObject();
    }

    // Returns the type, grace period and generation of each event with a deletionTimestamp, up to the removal.
    private static async Task<List<string>> ReadMarkedAsync(StreamReader watch)
    {
        var marked = new List<string>();
        for (var type = ""; type != "DELETED";)
        {
            var next = await NextAsync(watch);
            type = next.Text("type");
            var metadata = next.Object("object", "metadata");
            if (metadata.Text("deletionTimestamp").Length == 0) continue;
            marked.Add($"{type} {metadata.Number("deletionGracePeriodSeconds")} {metadata.Number("generation")}");
        }

        return marked;
    }
}
