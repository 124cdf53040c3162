using System.Text.Json.Nodes;
using ControlPlane.Harness;
using ControlPlane.Harness.Backends;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Conformance.Differential;

/// <summary>Takes a custom resource through an operator's life on both servers.</summary>
[Collection(nameof(SharedServers))]
public sealed class OperatorLifeTests(SharedServers shared)
{
    private const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    private const string ConfigMaps = $"/api/v1/namespaces/{ServerPair.Namespace}/configmaps";
    private const string Apply = "application/apply-patch+yaml";

    // Each gets an object of its own, so that it meets one that is still stored in the old version.
    private static readonly string[] Verbs = ["merge", "json", "status", "scale", "apply", "put", "delete", "held"];

    private readonly ServerPair _servers = shared.Pair;
    private readonly Comparison _both = new(shared.Pair);
    private string _group = "", _conversion = "{strategy: None}", _statusDefault = "", _versionWithDefault = "";
    private int _revision;

    private string Definition => $"{Definitions}/notes.{_group}";

    [SlowFact]
    public Task Without_a_conversion_webhook() => RunAsync("plain.test");

    [SlowFact]
    public async Task With_a_conversion_webhook()
    {
        await using var backend = await StartWebhookAsync();
        await RunAsync("converted.test");
    }

    // Flux defaults the status, so that clients can tell a new object from a ready one.
    [SlowFact]
    public async Task Objects_have_the_defaults_of_their_storage_version()
    {
        _group = "defaults.test";
        _statusDefault = "default: {size: 8},";
        await _servers.StartAsync();
        await DefineAsync("v1", "v1");
        await PrepareAsync("old", "v1");
        await _both.SendAsync("GET", Notes("v1"));

        _versionWithDefault = "v2";
        await DefineAsync("v2", "v1", "v2");
        await _both.SendAsync("POST", Notes("v1"), Note("v1", "name: new"));
        await _both.SendAsync("PATCH", $"{Notes("v1")}/old-merge", "{spec: {size: 2}}");
        await _both.SendAsync("PATCH", $"{Notes("v2")}/old-status/status", "{status: {size: 2}}");
        await _both.SendAsync("GET", Notes("v2"));
        _both.AssertNoDifference();
    }

    [SlowFact]
    public async Task A_conversion_webhook_sees_a_default_that_is_newer_than_the_object()
    {
        await using var backend = await StartWebhookAsync();
        _group = "later.test";
        await _servers.StartAsync();
        await DefineAsync("v1", "v1", "v2");
        await _both.SendAsync("POST", Notes("v1"), Note("v1", "name: old"));
        _versionWithDefault = "v1";
        await DefineAsync("v1", "v1", "v2");
        Assert.Equal("d", (await _both.SendAsync("GET", $"{Notes("v2")}/old")).Real.Body.Text("spec", "inV2"));
        await _servers.SendAsync(HttpMethod.Delete, Definition, null);
        await IsGoneAsync(Definition);
        _both.AssertNoDifference();
    }

    [SlowFact]
    public async Task A_field_selector_sees_the_result_of_the_conversion_webhook()
    {
        await using var backend = await StartWebhookAsync();
        _group = "selected.test";
        await _servers.StartAsync();
        await DefineAsync("v1", "v1", "v2");
        foreach (var name in "ab")
        {
            await _both.SendAsync("POST", Notes("v1"), Note("v1", $"name: {name}", $"inV1: {name}"));
        }

        var selected = $"{Notes("v2")}?fieldSelector=spec.inV2=a";
        foreach (var (spec, type) in ((string, string)[])
            [("inV1: a", "ADDED"), ("size: 2", "MODIFIED"), ("inV1: b", "DELETED"), ("size: 3", "")])
        {
            var listed = await _both.SendAsync("GET", selected);
            await _both.SendAsync("PATCH", $"{Notes("v1")}/b", $"{{spec: {{{spec}}}}}");
            // kube-apiserver responds with 429 until its watch cache is filled.
            var (real, ours) = await Eventually.BecomesAsync(
                () => _servers.GetEachAsync(WatchAfter(listed.Real), WatchAfter(listed.Ours)),
                both => both.Real.IsSuccess && both.Real.Body.Text("type") == type);
            _both.Compare($"watch of {spec}", real, ours);
        }

        await _both.SendAsync("DELETE", $"{Notes("v2")}?fieldSelector=spec.inV2!=a");
        Assert.Single((await _both.SendAsync("GET", Notes("v1"))).Ours.Body.Items("items"));
        await _servers.SendAsync(HttpMethod.Delete, Definition, null);
        await IsGoneAsync(Definition);
        _both.AssertNoDifference();

        string WatchAfter(Response list) =>
            $"{selected}&watch=true&timeoutSeconds=1&resourceVersion={list.Body.Text("metadata", "resourceVersion")}";
    }

    // Otherwise the event would make an operator report it again, forever.
    [SlowFact]
    public async Task A_status_that_the_storage_version_cannot_hold_writes_nothing()
    {
        _group = "unstored.test";
        await _servers.StartAsync();
        await DefineAsync("v1", "v1", "v2");
        var path = $"{Notes("v2")}/a";
        await _both.SendAsync("POST", Notes("v2"), Note("v2", "name: a"));
        // A manager's time would change every second.
        await _both.SendAsync("PATCH", path, "{metadata: {managedFields: [{}]}}");
        var first = await _both.SendAsync("PATCH", $"{path}/status", "{status: {inV2: a}}");
        var second = await _both.SendAsync("PATCH", $"{path}/status", "{status: {inV2: a}}");
        Assert.Equal((false, false), (Differs(first.Real, second.Real), Differs(first.Ours, second.Ours)));
        _both.AssertNoDifference();
    }

    private static bool Differs(Response before, Response after) =>
        before.Body.Text("metadata", "resourceVersion") != after.Body.Text("metadata", "resourceVersion");

    private async Task<FakeBackend> StartWebhookAsync()
    {
        var backend = await FakeBackend.StartAsync();
        backend.Routes["/convert"] = ConvertAsync;
        _conversion = "{strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: "
            + $"{{url: '{backend.Address}convert', caBundle: '{FakeBackend.CaBundle}'}}}}}}";
        return backend;
    }

    // spec.inV1 is spec.inV2 in the other version.
    private static async Task ConvertAsync(HttpContext http)
    {
        var review = (await JsonNode.ParseAsync(http.Request.Body))!;
        var wanted = review.Text("request", "desiredAPIVersion");
        var (from, to) = wanted.EndsWith("v2") ? ("inV1", "inV2") : ("inV2", "inV1");
        var objects = review.At("request", "objects")!.DeepClone().AsArray();
        foreach (var item in objects)
        {
            item!["apiVersion"] = wanted;
            if (item.Object("spec") is { } spec && spec.Remove(from, out var value)) spec[to] = value;
        }

        review["response"] = Seeds.Parse($"{{uid: '{review.Text("request", "uid")}', result: {{status: Success}}}}");
        review["response"]!["convertedObjects"] = objects;
        http.Response.ContentType = "application/json";
        await http.Response.WriteAsync(review.ToJsonString());
    }

    private async Task RunAsync(string group)
    {
        _group = group;
        await _servers.StartAsync();
        await DefineAsync("v1", "v1");
        await PrepareAsync("first", "v1");
        await UseAsync("first", "v1");

        string[] later = ["added-v1", "added-v2", "stored-v1", "stored-v2", "migrated"];
        foreach (var set in later) await PrepareAsync(set, "v1");
        await DefineAsync("v1", "v1", "v2");
        await UseAsync("added-v1", "v1");
        await UseAsync("added-v2", "v2");

        await DefineAsync("v2", "v1", "v2");
        await UseAsync("stored-v1", "v1");
        await UseAsync("stored-v2", "v2");

        foreach (var path in Verbs.Select(verb => $"{Notes("v2")}/migrated-{verb}"))
        {
            await WriteBackAsync(path);
            // kube-apiserver cannot apply to an object whose managers used a version that is gone.
            await _both.SendAsync("PATCH", path, "{metadata: {managedFields: [{}]}}");
        }

        await _servers.SendAsync(
            HttpMethod.Patch, $"{Definition}/status", Seeds.Parse("status: {storedVersions: [v2]}"));
        await DefineAsync("v2", "v2");
        await _both.SendAsync("GET", $"{Notes("v1")}/migrated-put");
        await UseAsync("migrated", "v2");

        await CollectOwnedObjectsAsync();
        await DeleteDefinitionAsync();
        _both.AssertNoDifference();
    }

    private string Notes(string version) => $"/apis/{_group}/{version}/namespaces/{ServerPair.Namespace}/notes";

    private string Note(string version, string metadata, string spec = "size: 1") =>
        $"{{apiVersion: {_group}/{version}, kind: Note, metadata: {{{metadata}}}, spec: {{{spec}}}}}";

    private async Task DefineAsync(string storage, params string[] versions)
    {
        _revision++;
        var entries = versions.Select(version => $$"""
            {name: {{version}}, served: true, storage: {{(version == storage ? "true" : "false")}},
             selectableFields: [{jsonPath: .spec.in{{version.ToUpper()}} }],
             subresources: {status: {}, scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size} },
             schema: {openAPIV3Schema: {type: object, properties: {
               status: {type: object, {{_statusDefault}}
                 properties: {size: {type: integer}, in{{version.ToUpper()}}: {type: string} } },
               spec: {type: object, properties: {size: {type: integer},
                 in{{version.ToUpper()}}: {type: string {{(version == _versionWithDefault ? ", default: d" : "")}} },
                 mode: {type: string, default: fast}, revision: {type: integer, maximum: {{_revision}} } } } } } } }
            """);
        var definition = Seeds.Parse($$"""
            {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: notes.{{_group}} },
             spec: {group: {{_group}}, scope: Namespaced, names: {plural: notes, kind: Note, listKind: Notebook},
               conversion: {{_conversion}}, versions: [{{string.Join(',', entries)}}]} }
            """);
        var (real, ours) =
            await _servers.SendAsync(HttpMethod.Patch, $"{Definition}?fieldManager=helm", definition, Apply);
        Assert.True(real.IsSuccess && ours.IsSuccess, $"{real} there, {ours} here");

        // kube-apiserver serves a changed definition a little later.
        var probe = Seeds.Parse(Note(storage, "name: probe", $"revision: {_revision}"));
        await Eventually.BecomesAsync(() => _servers.SendAsync(HttpMethod.Post, $"{Notes(storage)}?dryRun=All", probe),
            both => both.Real.IsSuccess);
    }

    private async Task PrepareAsync(string set, string version)
    {
        foreach (var verb in Verbs)
        {
            var finalizers = verb == "held" ? $"[cleanup.{_group}]" : "[]";
            // Writing back through a version that lacks a field deletes it there, and changes nothing here.
            var spec = (set, verb, _group) is ("added-v2", "put", "plain.test") ? "size: 1" : "size: 1, inV1: a";
            var (real, _) = await _both.SendAsync("POST", Notes(version),
                Note(version, $"name: {set}-{verb}, labels: {{set: {set}}}, finalizers: {finalizers}", spec));
            Assert.Equal(201, real.Code);
        }
    }

    private async Task UseAsync(string set, string version)
    {
        var all = $"{Notes(version)}?labelSelector=set={set}";
        var one = $"{Notes(version)}/{set}";
        // kube-apiserver's watch cache is rebuilt after a change of the definition. Without resourceVersion=0 it would
        // wait for etcd's latest revision, which it may not see until another object of this kind is written.
        var watch = $"{all}&watch=true&resourceVersion=0&timeoutSeconds=1&fieldSelector=metadata.name={set}-put";
        var watched = await Eventually.BecomesAsync(() => _servers.SendAsync(HttpMethod.Get, watch, null),
            both => both.Real.Body.Text("type") == "ADDED");
        _both.Compare(watch, watched.Real, watched.Ours);
        await _both.SendAsync("GET", $"{one}-put");
        await _both.SendAsync("GET", all);
        await _both.SendAsync("GET", $"{all}&limit=2");
        await _both.SendAsync("POST", Notes(version), Note(version, $"name: {set}-new", "inV1: a, inV2: b"));
        await _both.SendAsync("PATCH", $"{one}-merge", "{metadata: {labels: {a: b}}}");
        await _both.SendAsync("PATCH", $"{one}-json", "[{op: replace, path: /spec/size, value: 2}]");
        await _both.SendAsync("PATCH", $"{one}-status/status", "{status: {size: 3}, spec: {size: 9}}");
        await _both.SendAsync("GET", $"{one}-scale/scale");
        await _both.SendAsync("PATCH", $"{one}-scale/scale", "{spec: {replicas: 4}}");
        await _both.SendAsync(
            "PATCH", $"{one}-apply?fieldManager=m&force=true", Note(version, $"name: {set}-apply", "size: 5"), Apply);
        await WriteBackAsync($"{one}-put");
        await WriteBackAsync($"{one}-put");
        await ReplaceAsync($"{one}-put", "spec", "size");
        await ReplaceAsync($"{one}-status/status", "status", "size");
        await ReplaceAsync($"{one}-scale/scale", "spec", "replicas");
        await _both.SendAsync("DELETE", $"{one}-delete");
        await _both.SendAsync("DELETE", $"{one}-held");
        await _both.SendAsync("PATCH", $"{one}-held", "{metadata: {finalizers: [a.test/late]}}");
        await _both.SendAsync("PATCH", $"{one}-held/status", "{status: {size: 0}}");
        await _servers.SendAsync(HttpMethod.Patch, $"{one}-held", Seeds.Parse("metadata: {finalizers: []}"));
        await _both.SendAsync("GET", $"{one}-held");
        await _both.SendAsync("DELETE", all);
        await _both.SendAsync("DELETE", $"{one}-new");
    }

    private async Task ReplaceAsync(string path, string part, string field)
    {
        var read = await _servers.SendAsync(HttpMethod.Get, path, null);
        read.Real.Body[part]![field] = 7;
        read.Ours.Body[part]![field] = 7;
        var (real, ours) = await _servers.SendEachAsync(HttpMethod.Put, path, read.Real.Body, read.Ours.Body);
        Assert.Equal(200, real.Code);
        _both.Compare($"PUT {path}", real, ours);
    }

    // This is how objects are migrated, so it must write exactly if the storage version has changed.
    private async Task WriteBackAsync(string path)
    {
        var read = await _servers.SendAsync(HttpMethod.Get, path, null);
        var (real, ours) = await _servers.SendEachAsync(HttpMethod.Put, path, read.Real.Body, read.Ours.Body);
        _both.Compare($"PUT {path}", real, ours);
        _both.Expect($"PUT {path} writes", Differs(read.Real, real), Differs(read.Ours, ours));
    }

    private async Task CollectOwnedObjectsAsync()
    {
        await using var collector = _servers.StartRealControllers(["garbage-collector-controller"]);
        foreach (var policy in (string[])["Background", "Foreground", "Orphan"])
        {
            var name = $"{policy.ToLower()}.{_group}";
            var owners = await _both.SendAsync("POST", Notes("v2"), Note("v2", $"name: {name}"));
            await _servers.SendEachAsync(HttpMethod.Post, ConfigMaps, Child(owners.Real), Child(owners.Ours));
            await _both.SendAsync("DELETE", $"{Notes("v2")}/{name}", $"{{propagationPolicy: {policy}}}");
            await IsGoneAsync($"{Notes("v2")}/{name}");
            if (policy != "Orphan") await IsGoneAsync($"{ConfigMaps}/{name}");
            else Assert.Equal(200, (await _both.SendAsync("GET", $"{ConfigMaps}/{name}")).Ours.Code);

            JsonObject Child(Response owner) => Seeds.Parse($"metadata: {{name: {name}, ownerReferences: [{{kind: Note,"
                + $" apiVersion: {_group}/v2, name: {name}, uid: '{owner.Body.Text("metadata", "uid")}'}}]}}");
        }
    }

    private async Task DeleteDefinitionAsync()
    {
        var last = $"{Notes("v2")}/last";
        await _both.SendAsync("POST", Notes("v2"), Note("v2", $"name: last, finalizers: [cleanup.{_group}]"));
        await _servers.SendAsync(HttpMethod.Delete, Definition, null);
        await Eventually.BecomesAsync(() => _servers.SendAsync(HttpMethod.Get, last, null),
            both => both.Real.Body.At("metadata", "deletionTimestamp") is not null
                && both.Ours.Body.At("metadata", "deletionTimestamp") is not null);
        await _both.SendAsync("GET", last);
        await _servers.SendAsync(HttpMethod.Patch, last, Seeds.Parse("metadata: {finalizers: []}"));
        await IsGoneAsync(Definition);
    }

    private Task IsGoneAsync(string path) => Eventually.BecomesAsync(
        () => _servers.SendAsync(HttpMethod.Get, path, null), both => both is ({ Code: 404 }, { Code: 404 }));
}
