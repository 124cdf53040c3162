using System.Text.Json.Nodes;

namespace ControlPlane.Conformance.Differential;

/// <summary>Compares the rules that do not depend on the kind, on a built-in and on a custom one.</summary>
[Collection(nameof(SharedServers))]
public sealed class MetadataDifferentialTests(SharedServers shared)
{
    private const string Space = $"namespaces/{ServerPair.Namespace}";
    private const string Owner = "apiVersion: v1, kind: Secret, name: s, uid: u";

    private static readonly string Long = new('a', 64);

    // The custom kind has the name of a built-in one that has many rules of its own.
    private static readonly (string Path, string Type)[] Kinds =
    [
        ($"/api/v1/{Space}/configmaps", "apiVersion: v1, kind: ConfigMap"),
        ($"/apis/metadata.test/v1/{Space}/services", "apiVersion: metadata.test/v1, kind: Service"),
    ];

    private static readonly string[] Names =
    [
        "name: ''", "name: A", "name: a_b", "name: 1a", "name: a.b", "name: a..b", "name: '.'", "name: 'a:b'",
        $"name: {Long}", $"name: {new string('a', 254)}", "name: 1", "name: a, generateName: B",
        "name: a, generateName: b-", "name: a, namespace: other", "name: a, namespace: ''",
    ];

    private static readonly string[] Fields =
    [
        "labels: {a: b}", "labels: {a: ''}", "labels: {a: null}", "labels: {}", "labels: {a: 1}", "labels: {'a b': c}",
        "labels: {a/b/c: d}", "labels: {A.test/b: c}", $"labels: {{a: {Long}}}", $"labels: {{{Long}: a}}", "labels: []",
        "annotations: {A.test/b: 'c d'}", "annotations: {'a b': c}", "annotations: {a: true}", "annotations: {}",
        $"annotations: {{a: {new string('a', 256 << 10)}}}", "finalizers: [cleanup]", "finalizers: [cleanup.a.test]",
        "finalizers: [a.test/x]", "finalizers: [a.test/x, a.test/x]", "finalizers: ['a b']", "finalizers: ['']",
        "finalizers: [kubernetes]", "finalizers: [orphan, foregroundDeletion]", "finalizers: []", "finalizers: a",
        $"ownerReferences: [{{{Owner}}}]", $"ownerReferences: [{{{Owner}}}, {{{Owner}}}]",
        $"ownerReferences: [{{{Owner}, controller: true}}, {{{Owner}2, controller: true}}]",
        $"ownerReferences: [{{{Owner}, controller: false, blockOwnerDeletion: true}}]",
        "ownerReferences: [{apiVersion: v1, kind: Secret, name: s}]", "ownerReferences: [{kind: A, name: s, uid: u}]",
        "ownerReferences: [{apiVersion: a/b/c, kind: A, name: s, uid: u}]",
        "ownerReferences: [{apiVersion: v1, kind: Event, name: s, uid: u}]",
        "ownerReferences: [{apiVersion: events.k8s.io/v1, kind: Event, name: s, uid: u}]",
        "uid: other", "creationTimestamp: '2020-01-01T00:00:00Z'", "creationTimestamp: null",
        "creationTimestamp: today", "deletionTimestamp: '2020-01-01T00:00:00Z'", "deletionGracePeriodSeconds: 5",
        "unknown: 1", "generateName: b-", "managedFields: [{}]",
    ];

    private static readonly string[] Pointers =
    [
        "/metadata/labels", "/metadata/labels/a", "/metadata/annotations/a", "/spec/absent", "/spec/absent/a",
        "/spec/nothing", "/spec/nothing/a", "/spec/empty/0", "/spec/empty/-", "/spec/empty/-1", "/spec/list/0",
        "/spec/list/2", "/spec/list/3", "/spec/list/-", "/spec/list/-1", "/spec/list/-2", "/spec/list/-3",
        "/spec/list/-4", "/spec/list/01", "/spec/list/+1", "/spec/list/a", "/spec/list/-1/a", "/spec/text/a",
        "/spec/a~1b", "/spec/a~b",
    ];

    private readonly ServerPair _servers = shared.Pair;
    private readonly Comparison _both = new(shared.Pair);

    [SlowFact]
    public async Task Each_rule_for_metadata_is_the_same()
    {
        await DefineAsync();
        foreach (var (path, type) in Kinds)
        {
            foreach (var metadata in Names.Concat(Fields.Select(field => $"name: a, {field}")))
            {
                await _both.SendAsync("POST", $"{path}?dryRun=All", $"{{metadata: {{{metadata}}}, {type}}}");
            }

            await _both.SendAsync("POST", path, $"{{{type}, metadata: {{name: changed}}}}");
            foreach (var field in Fields.Append("name: other").Append("namespace: other"))
            {
                await _both.SendAsync("PATCH", $"{path}/changed?dryRun=All", $"{{metadata: {{{field}}}}}");
            }

            await _both.SendAsync("DELETE", $"{path}/changed", "{gracePeriodSeconds: 30}");
            var (real, ours) = await _servers.SendAsync(
                HttpMethod.Post, $"{path}?dryRun=All", Seeds.Parse($"{{{type}, metadata: {{generateName: {Long}}}}}"));
            _both.Expect($"{path}: length of a generated name",
                real.Body.Text("metadata", "name").Length, ours.Body.Text("metadata", "name").Length);
        }

        _both.AssertNoDifference();
    }

    [SlowFact]
    public async Task The_same_kinds_accept_a_finalizer_without_a_slash()
    {
        await _servers.StartAsync();
        foreach (var seed in Seeds.All().DistinctBy(seed => seed.Text("apiVersion") + seed.Text("kind")))
        {
            seed.Metadata()["finalizers"] = new JsonArray("cleanup.a.test");
            var (real, ours) = await _servers.SendAsync(
                HttpMethod.Post, ServerPair.ResourceOf(seed).Path(ServerPair.Namespace) + "?dryRun=All", seed);
            _both.Expect($"{seed["apiVersion"]} {Seeds.LabelOf(seed)} is rejected", real.Code == 422, ours.Code == 422);
        }

        _both.AssertNoDifference();
    }

    // Webhooks are written against the library that kube-apiserver also uses for a PATCH.
    [SlowFact]
    public async Task JSON_patches_have_the_same_effect_on_absent_null_and_empty_members()
    {
        await DefineAsync();
        var (path, type) = Kinds[1];
        await _both.SendAsync("POST", path, $"{{{type}, metadata: {{name: patched}}, "
            + "spec: {nothing: null, empty: [], list: [x, {a: y}], text: t, a/b: c}}");
        foreach (var pointer in Pointers)
        {
            string[] operations =
            [
                "op: add, value: {a: b}", "op: add", "op: remove", "op: replace, value: {a: b}", "op: replace",
                "op: test, value: x", "op: test, value: null", "op: test", "op: copy, from: /spec/list/1",
                "op: move, from: /spec/list/1",
            ];
            foreach (var operation in operations.Select(one => $"{one}, path: '{pointer}'")
                .Append($"op: copy, from: '{pointer}', path: /spec/new")
                .Append($"op: move, from: '{pointer}', path: /spec/new"))
            {
                var patch = Seeds.Parse($"patch: [{{{operation}}}]")["patch"];
                var (real, ours) = await _servers.SendAsync(HttpMethod.Patch, $"{path}/patched?dryRun=All", patch);
                Assert.True(ours.Code < 500, $"{operation}: {ours}");
                // The codes of errors are not compared: kube-apiserver reports some as its own fault.
                if (real.IsSuccess || ours.IsSuccess) _both.Compare(operation, real, ours);
            }
        }

        _both.AssertNoDifference();
    }

    [SlowFact]
    public async Task A_repeated_YAML_key_follows_the_field_validation_of_the_request()
    {
        await _servers.StartAsync();
        const string Yaml = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: twice\ndata:\n  a: b\n  a: c\n";
        const string Problem = "line 7: key \"a\" already set in map";
        foreach (var validation in (string[])["Strict", "Warn", "Ignore"])
        {
            var query = $"?dryRun=All&fieldManager=m&fieldValidation={validation}";
            var created = await _servers.SendTextAsync(
                HttpMethod.Post, Kinds[0].Path + query, Yaml, "application/yaml");
            var applied = await _servers.SendTextAsync(
                HttpMethod.Patch, $"{Kinds[0].Path}/twice{query}", Yaml, "application/apply-patch+yaml");
            foreach (var (real, ours) in (ValueTuple<Response, Response>[])[created, applied])
            {
                _both.Compare(validation, real, ours);
                _both.Expect($"{validation} names the key", Names(real), Names(ours));
            }
        }

        _both.AssertNoDifference();

        static bool Names(Response response) => response.Body.Text("message").Contains(Problem)
            || response.Warnings.Any(warning => warning.Replace("\\", "").Contains(Problem));
    }

    [SlowFact]
    public async Task Small_rules_of_single_kinds_are_the_same()
    {
        await _servers.StartAsync();
        await _both.SendAsync("POST", "/api/v1/nodes?dryRun=All",
            "{metadata: {name: n}, spec: {podCIDRs: [10.244.9.0/24, 10.244.9.0/24]}}");
        await _both.SendAsync("POST", $"/api/v1/{Space}/serviceaccounts?dryRun=All",
            "{metadata: {name: a}, secrets: [{kind: Secret, namespace: n, name: s}]}");
        var controllers = $"/api/v1/{Space}/replicationcontrollers";
        await _servers.SendAsync(HttpMethod.Post, controllers, Seeds.Parse("{metadata: {name: kept}, spec: {replicas: "
            + "0, template: {metadata: {labels: {kept: a}}, spec: {containers: [{name: a, image: a}]}}}}"));
        var (real, ours) = await _servers.SendAsync(HttpMethod.Delete, $"{controllers}/kept", null);
        Assert.Equal(["orphan"], real.Body.Texts("metadata", "finalizers"));
        Assert.Equal(["orphan"], ours.Body.Texts("metadata", "finalizers"));
        _both.AssertNoDifference();
    }

    private async Task DefineAsync()
    {
        await _servers.StartAsync();
        await _servers.DefineAsync(
            "metadata.test", "Service", "{type: object, x-kubernetes-preserve-unknown-fields: true}");
    }
}
