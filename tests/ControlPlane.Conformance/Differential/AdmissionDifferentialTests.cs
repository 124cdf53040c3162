using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Harness;
using ControlPlane.Harness.Backends;

namespace ControlPlane.Conformance.Differential;

/// <summary>Compares what webhooks receive from the two servers, and what clients get when they are denied.</summary>
public sealed partial class AdmissionDifferentialTests : IAsyncDisposable
{
    private const string Space = $"namespaces/{ServerPair.Namespace}";
    private const string ConfigMaps = $"/api/v1/{Space}/configmaps";
    private const string Pods = $"/api/v1/{Space}/pods";
    private const string Deployments = $"/apis/apps/v1/{Space}/deployments";
    private const string Registration = "apiVersion: admissionregistration.k8s.io/v1";
    private const string PodSpec = "spec: {automountServiceAccountToken: false, containers: [{name: a, image: a}]}";
    private const string Any = "apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*/*']";

    private static readonly (string Method, string Path, string? Body)[] Requests =
    [
        ("POST", $"{ConfigMaps}?dryRun=All&fieldManager=m", "{metadata: {name: seen}}"),
        ("POST", ConfigMaps, "{metadata: {name: seen}, data: {a: b}}"),
        ("PUT", $"{ConfigMaps}/seen", "{metadata: {name: seen}, data: {a: c}}"),
        ("PATCH", $"{ConfigMaps}/seen", "{data: {a: d}}"),
        ("DELETE", $"{ConfigMaps}/seen", "{propagationPolicy: Background, gracePeriodSeconds: 1}"),
        ("POST", "/api/v1/namespaces", "{metadata: {name: seen}}"),
        ("PATCH", "/api/v1/namespaces/seen", "{metadata: {labels: {a: b}}}"),
        ("POST", Deployments, "{metadata: {name: seen}, spec: {replicas: 0, selector: {matchLabels: {a: b}},"
            + $" template: {{metadata: {{labels: {{a: b}}}}, {PodSpec}}}}}}}"),
        ("PATCH", $"{Deployments}/seen/scale?dryRun=All", "{spec: {replicas: 2}}"),
        ("POST", Pods, $"{{metadata: {{name: seen}}, {PodSpec[..^1]}, schedulerName: none}}}}"),
        ("PATCH", $"{Pods}/seen/status", "{status: {message: m}}"),
        ("POST", $"{Pods}/seen/exec?command=ls&stdout=true&container=a", null),
        ("POST", $"{Pods}/seen/binding", "{metadata: {name: seen}, target: {kind: Node, name: n1}}"),
        ("POST", $"{Pods}/seen/eviction", "{apiVersion: policy/v1, kind: Eviction, metadata: {name: seen}}"),
    ];

    private static readonly (string Name, string Response)[] Webhooks =
    [
        ("silent", "{allowed: false}"),
        ("reason", "{allowed: false, status: {reason: Conflict, code: 409}}"),
        ("details", "{allowed: false, status: {message: m, code: 200, details: {causes: [{field: f, message: c}]}}}"),
        ("patch", "{allowed: true, patch: W10=, patchType: JSONPatch}"),
    ];

    private static readonly (string Name, string Spec, string Binding)[] Policies =
    [
        ("plain", "validations: [{expression: 1 < 0}]", ""),
        ("forbidden",
            "validations: [{expression: 1 < 0, reason: Forbidden, messageExpression: request.operation}]", ""),
        ("broken", "validations: [{expression: object.x == 1}]", ""),
        ("variable", "variables: [{name: v, expression: object.x}], validations: [{expression: variables.v == 1}]", ""),
        ("condition",
            "matchConditions: [{name: a, expression: object.x == 1}], validations: [{expression: 0 < 1}]", ""),
        ("params", "paramKind: {apiVersion: v1, kind: Secret}, validations: [{expression: 0 < 1}]",
            ", paramRef: {name: absent, parameterNotFoundAction: Deny}"),
        ("kind", "paramKind: {apiVersion: a.test/v1, kind: A}, validations: [{expression: 0 < 1}]", ""),
    ];

    private readonly ServerPair _servers = new();
    private readonly List<string> _differences = [];

    [SlowFact]
    public async Task Webhooks_receive_the_same_reviews_and_clients_the_same_errors()
    {
        await _servers.StartAsync();
        await using var backend = await FakeBackend.StartAsync();
        await ConfigureAsync(backend);
        // kube-apiserver loads each kind of configuration separately, some time after its last one is created.
        foreach (var (name, code) in ((string, int)[])[("silent", 400), ("kind", 422), ("mutated", 400)])
        {
            await Eventually.BecomesAsync(() => SelectAsync(name), both => both.Real.Code == code);
        }

        foreach (var name in Webhooks.Select(one => one.Name).Concat(Policies.Select(one => one.Name)))
        {
            var (real, ours) = await SelectAsync(name);
            Assert.False(real.IsSuccess, name);
            // Only our message goes on to name the remedy.
            ours.Body["message"] = ours.Body.Text("message").Split("; repair")[0];
            Compare(name, real.Body, ours.Body);
        }

        foreach (var (method, path, body) in Requests)
        {
            backend.Reviews.Clear();
            var (real, ours) = await _servers.SendAsync(new(method), path, body is null ? null : Seeds.Parse(body));
            Assert.True(real.Code == ours.Code, $"{method} {path}: {real} there, {ours} here");
            foreach (var stage in (string[])["mutate", "validate"])
            {
                var reviews = LastAttempts(backend.Reviews.Where(one => one.Name == stage).Select(one => one.Request));
                Assert.True(reviews.Count >= 2, $"{method} {path}: {reviews.Count} calls to {stage}");
                foreach (var other in reviews.Skip(1))
                {
                    Compare($"{stage} {method} {path}", Summarize(reviews[0]), Summarize(other));
                }
            }
        }

        Assert.True(_differences.Count == 0, string.Join('\n', _differences));
    }

    public ValueTask DisposeAsync() => _servers.DisposeAsync();

    // kube-apiserver first tries an update on its cached object, which may be stale, and repeats it after a conflict.
    private static List<JsonObject> LastAttempts(IEnumerable<JsonObject> reviews) =>
    [
        .. reviews
            .GroupBy(review => (review.At("oldObject", "metadata", "uid") ?? review["uid"])!.ToString())
            .Select(attempts => attempts.Last()),
    ];

    // Other tests compare whole objects, so only what identifies each one is kept here.
    private static JsonObject Summarize(JsonObject review)
    {
        var summary = review.DeepClone().AsObject();
        summary.Remove("uid");
        summary.Object("userInfo")!.Remove("extra");
        foreach (var field in (string[])["object", "oldObject"])
        {
            if (review.Object(field) is not { } whole) continue;
            summary[field] = new JsonObject
            {
                ["kind"] = $"{whole["apiVersion"]} {whole["kind"]}",
                ["name"] = $"{whole.At("metadata", "namespace")}/{whole.At("metadata", "name")}",
                ["hasUid"] = whole.At("metadata", "uid") is not null,
                ["hasVersion"] = whole.At("metadata", "resourceVersion") is not null,
                ["content"] =
                    $"{whole["data"]}{whole["command"]}{whole["target"]}{whole.Number("spec", "replicas") ?? 0}",
            };
        }

        return summary;
    }

    private static string Selector(string name) => $"objectSelector: {{matchLabels: {{case: {name}}}}}";

    [GeneratedRegex(@"\s+")]
    private static partial Regex Spaces();

    private void Compare(string label, JsonObject one, JsonObject other)
    {
        foreach (var key in one.Concat(other).Select(member => member.Key).Distinct())
        {
            if (JsonNode.DeepEquals(one[key], other[key])) continue;
            _differences.Add(Spaces().Replace($"{label}: {key} is {one[key]} and {other[key]}", " "));
        }
    }

    private Task<(Response Real, Response Ours)> SelectAsync(string name) => _servers.SendAsync(
        HttpMethod.Post, $"{ConfigMaps}?dryRun=All",
        Seeds.Parse($"{{metadata: {{name: c, labels: {{case: {name}}}}}}}"));

    private async Task ConfigureAsync(FakeBackend backend)
    {
        const string Seen = $"rules: [{{{Any}}}], matchConditions: [{{name: seen, expression: "
            + "\"request.?name.orValue('') == 'seen' && !request.userInfo.username.startsWith('system:')\"}]";
        var denying = Webhooks.Select(one => Denying(one.Name, one.Response));
        await CreateAsync("ValidatingWebhookConfiguration", "hooks",
            $"webhooks: [{{{backend.Webhook("validate")}, {Seen}}}, {string.Join(", ", denying)}]");
        await CreateAsync("MutatingWebhookConfiguration", "hooks",
            $"webhooks: [{{{backend.Webhook("mutate")}, {Seen}}}, {Denying("mutated", "{allowed: false}")}]");
        foreach (var (name, spec, binding) in Policies)
        {
            await CreateAsync("ValidatingAdmissionPolicy", name,
                $"spec: {{{spec}, matchConstraints: {{resourceRules: [{{{Any}}}], {Selector(name)}}}}}");
            await CreateAsync("ValidatingAdmissionPolicyBinding", name,
                $"spec: {{policyName: {name}, validationActions: [Deny]{binding}}}");
        }

        string Denying(string name, string response) =>
            $"{{{backend.Webhook(name, Seeds.Parse(response))}, rules: [{{{Any}}}], {Selector(name)}}}";

        Task CreateAsync(string kind, string name, string members) =>
            _servers.CreateAsync(
                Seeds.Parse($"{{{Registration}, kind: {kind}, metadata: {{name: {name}}}, {members}}}"));
    }
}
