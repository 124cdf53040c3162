using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.DynamicAdmission;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Harness;
using ControlPlane.Harness.Backends;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.DynamicAdmission;

public sealed class WebhookTests : IAsyncLifetime
{
    private const string PodSpec = "spec: {containers: [{name: a, image: a}]}";

    private static readonly string Everything = Rules("'*/*'");

    private FakeBackend _backend = null!;
    private TestPipeline _api = null!;

    private string Calls => string.Join(' ', _backend.Reviews.Select(review => review.Name));

    public async ValueTask InitializeAsync()
    {
        _backend = await FakeBackend.StartAsync();
        _api = await TestPipeline.StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _api.DisposeAsync();
        await _backend.DisposeAsync();
    }

    [Fact]
    public async Task An_injected_container_is_defaulted_and_seen_by_validating_webhooks()
    {
        var inject = FakeBackend.Patched(
            """[{"op":"add","path":"/spec/containers/-","value":{"name":"sidecar","image":"s:1","unknown":1}}]""");
        inject["warnings"] = new JsonArray("injected");
        await MutatingAsync($"{_backend.Webhook("inject", inject)}, {Everything}");
        await ValidatingAsync($"{_backend.Webhook("check", version: "v1beta1")}, {Everything}");
        var request = TestPipeline.Request();
        var pod = (await _api.CreateAsync(Pod.Resource, "p", PodSpec, request)).ToDocument();
        var sidecar = pod.Items("spec", "containers").Last();
        Assert.Equal(("IfNotPresent", false), (sidecar.Text("imagePullPolicy"), sidecar.Has("unknown")));
        Assert.Equal(["injected"], request.Warnings);
        Assert.Equal("inject check", Calls);
        var seen = _backend.Reviews.Last().Request["object"];
        Assert.True(JsonNode.DeepEquals(pod["spec"], seen.At("spec")));
        Assert.Equal(pod.Text("metadata", "uid"), seen.Text("metadata", "uid"));
    }

    [Fact]
    public async Task A_webhook_is_reinvoked_once_if_it_asks_and_a_later_one_changes_the_object()
    {
        const string Again = "reinvocationPolicy: IfNeeded";
        await MutatingAsync(
            $"{_backend.Webhook("never")}, {Everything}",
            $"{_backend.Webhook("early")}, {Everything}, {Again}",
            $"{_backend.Webhook("change", Label("a"))}, {Everything}, {Again}",
            $"{_backend.Webhook("late")}, {Everything}, {Again}");
        await _api.CreateAsync(ConfigMap.Resource, "c", "data: {}");
        Assert.Equal("never early change late early", Calls);
    }

    [Fact]
    public async Task Validating_webhooks_are_called_in_parallel()
    {
        var count = 0;
        var both = new TaskCompletionSource();
        await ValidatingAsync(
            $"{_backend.Webhook("a", MeetAsync)}, {Everything}", $"{_backend.Webhook("b", MeetAsync)}, {Everything}");
        await _api.CreateAsync(ConfigMap.Resource, "c", "data: {}").OrTimeoutAsync();
        Assert.Equal(2, count);

        async Task<JsonObject> MeetAsync(JsonObject request)
        {
            if (Interlocked.Increment(ref count) == 2) both.SetResult();
            await both.Task;
            return new() { ["allowed"] = true };
        }
    }

    [Theory]
    [InlineData("'*'", "", true)]
    [InlineData("'configmaps/*'", "", true)]
    [InlineData("'*/status'", "", false)]
    [InlineData("secrets", "", false)]
    [InlineData("'*'", ", objectSelector: {matchLabels: {a: b}}", true)]
    [InlineData("'*'", ", objectSelector: {matchLabels: {a: c}}", false)]
    [InlineData("'*'", ", namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: default}}", true)]
    [InlineData("'*'", ", namespaceSelector: {matchLabels: {a: b}}", false)]
    [InlineData("'*'", ", matchConditions: [{name: a, expression: \"request.namespace == 'default'\"}]", true)]
    [InlineData("'*'", ", matchConditions: [{name: a, expression: object.x == 1}, {name: b, expression: 1 < 0}]",
        false)]
    [InlineData("'*'", ", matchConditions: [{name: a, expression: object.x == 1}], failurePolicy: Ignore", false)]
    public async Task Rules_selectors_and_conditions_select_requests(string resource, string more, bool isCalled)
    {
        await ValidatingAsync($"{_backend.Webhook("a")}, {Rules(resource)}{more}");
        await _api.CreateAsync(ConfigMap.Resource, "c", "metadata: {labels: {a: b}}");
        Assert.Equal(isCalled ? "a" : "", Calls);
    }

    [Fact]
    public async Task A_request_is_converted_to_the_version_that_an_equivalent_rule_names()
    {
        const string V2 = "rules: [{apiGroups: [autoscaling], apiVersions: [v2], resources: ['*'], operations: ['*']}]";
        var patch = FakeBackend.Patched(
            """[{"op":"replace","path":"/spec/metrics/0/resource/target/averageUtilization","value":70}]""");
        await MutatingAsync(
            $"{_backend.Webhook("exact")}, {V2}, matchPolicy: Exact", $"{_backend.Webhook("v2", patch)}, {V2}");
        var created = await _api.CreateAsync(
            KindTable.Served.Get(new("autoscaling", "v1", "HorizontalPodAutoscaler")), "h",
            "spec: {maxReplicas: 2, targetCPUUtilizationPercentage: 50,"
                + " scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: d}}");
        Assert.Equal(70, created.ToDocument().Number("spec", "targetCPUUtilizationPercentage"));
        var (_, request) = Assert.Single(_backend.Reviews);
        Assert.Equal(("v2", "v1"), (request.Text("kind", "version"), request.Text("requestKind", "version")));
    }

    [Theory]
    [InlineData("{\"allowed\":true,\"uid\":\"x\"}", "expected response.uid=")]
    [InlineData("{\"allowed\":true,\"patch\":\"W10=\"}", "returned response.patch but not response.patchType")]
    [InlineData("{\"allowed\":true,\"patch\":\"!\",\"patchType\":\"JSONPatch\"}", "must be a base64 string")]
    [InlineData("{\"allowed\":true,\"patch\":\"e30=\",\"patchType\":\"JSONPatch\"}", "a list of operations")]
    [InlineData("{\"allowed\":\"true\"}", "denied the request without explanation")]
    public async Task An_invalid_response_does_not_admit(string response, string message)
    {
        await MutatingAsync($"{_backend.Webhook("a", JsonNode.Parse(response)!.AsObject())}, {Everything}");
        Assert.Contains(message, (await RejectedAsync(_api.CreateAsync(ConfigMap.Resource, "c", "data: {}"))).Message);
    }

    [Theory]
    [InlineData("""[{"op":"remove","path":"/absent"}]""")]
    [InlineData("""[{"op":"add","path":"/data","value":7}]""")]
    [InlineData("""[{"op":"add","path":"/metadata/labels","value":7}]""")]
    [InlineData("""[{"op":"add","path":"/kind","value":"Secret"}]""")]
    [InlineData("""[{"op":"add","path":"/metadata/namespace","value":"kube-system"}]""")]
    public async Task A_patch_that_breaks_the_object_fails_even_if_failures_are_ignored(string patch)
    {
        await MutatingAsync(
            $"{_backend.Webhook("a", FakeBackend.Patched(patch))}, {Everything}, failurePolicy: Ignore");
        var status = await RejectedAsync(_api.CreateAsync(ConfigMap.Resource, "c", "data: {}"));
        Assert.Equal(500, status.Code);
        Assert.Contains("\"a.example.com\" returned a patch that cannot be applied", status.Message);
    }

    [Theory]
    [InlineData("")]
    [InlineData(", matchConditions: [{name: a, expression: object.x == 1}]")]
    public async Task A_series_of_ignored_failures_is_logged_once(string conditions)
    {
        await ValidatingAsync($"{Dead()}, {Everything}, failurePolicy: Ignore{conditions}");
        await _api.CreateAsync(ConfigMap.Resource, "c", "data: {}");
        await _api.CreateAsync(ConfigMap.Resource, "d", "data: {}");
        Assert.StartsWith("admitting writes without webhook dead.example.com", Assert.Single(_api.Log));
    }

    [Fact]
    public async Task A_dead_webhook_blocks_what_it_matches_but_not_its_repair_or_removal()
    {
        var key = (await ValidatingAsync($"{Dead()}, {Rules("configmaps, validatingwebhookconfigurations")}")).Key;
        var status = await RejectedAsync(_api.CreateAsync(ConfigMap.Resource, "c", "data: {}"));
        Assert.StartsWith("Internal error occurred: failed calling webhook \"dead.example.com\"", status.Message);
        Assert.EndsWith("kubectl delete validatingwebhookconfiguration hooks", status.Message);
        await _api.CreateAsync(Secret.Resource, "s", "data: {}");
        await _api.PatchAsync(key, $"webhooks: [{{{Dead()}, {Everything}, failurePolicy: Ignore}}]");
        await _api.CreateAsync(ConfigMap.Resource, "c", "data: {}");
        await _api.PatchAsync(key, $"webhooks: [{{{Dead()}, {Everything}}}]");
        await _api.Pipeline.DeleteAsync(key, new(Caller.Server, null, null, null, null, false, []), default);
        await _api.CreateAsync(ConfigMap.Resource, "d", "data: {}");
    }

    [Fact]
    public async Task A_dead_catch_all_webhook_stops_neither_a_starting_server_nor_node_leases()
    {
        await _api.CreateAsync(Namespace.Resource, "kube-node-lease", "spec: {}");
        await MutatingAsync($"{Dead()}, {Everything}");
        const string Spec = "metadata: {namespace: kube-node-lease}, spec: {holderIdentity: n1}";
        await RejectedAsync(_api.CreateAsync(Lease.Resource, "n1", Spec));
        await _api.CreateAsync(Lease.Resource, "n1", Spec, TestPipeline.Request(new("system:node:n1", [Caller.Nodes])));
        await using var host = await ApiServerHost.StartAsync(
            ServerFixture.Options(), _api.Pipeline.Context.Store, CancellationToken.None);
        await host.Ready.OrTimeoutAsync();
    }

    [Theory]
    [InlineData("pods, 'pods/exec'", true, true)]
    [InlineData("'pods/status'", false, true)]
    [InlineData("'*/binding'", true, false)]
    [InlineData("'*/*'", false, false)]
    public async Task Only_a_matching_rule_turns_a_fast_path_off(string resources, bool status, bool binding)
    {
        await ValidatingAsync($"{Dead()}, {Rules(resources)}");
        var chain = _api.Pipeline.Admission;
        var view = _api.Pipeline.Context.Store.Latest;
        Assert.Equal(status, chain.AllowsFastPath(view, new(Pod.Resource, "status", AdmissionOperation.Update)));
        Assert.Equal(binding, chain.AllowsFastPath(view, new(Pod.Resource, "binding", AdmissionOperation.Create)));
    }

    [Fact]
    public async Task Connects_and_deletes_can_be_denied_but_not_changed()
    {
        var pod = await _api.CreateAsync(Pod.Resource, "p", PodSpec);
        var hooks = await MutatingAsync($"{_backend.Webhook("a", Label("a"))}, {Everything}");
        Assert.Contains("attempted to modify the object", (await RejectedAsync(ExecAsync())).Message);
        Assert.Contains("attempted to modify the object", (await RejectedAsync(DeleteAsync())).Message);
        var deny = _backend.Webhook("a", new JsonObject { ["status"] = new JsonObject { ["code"] = 403 } });
        await _api.PatchAsync(hooks.Key, $"webhooks: [{{{deny}, {Everything}}}]");
        Assert.Equal(403, (await RejectedAsync(ExecAsync())).Code);
        Assert.Equal("PodExecOptions", _backend.Reviews.Last().Request.Text("kind", "kind"));
        Assert.Equal(403, (await RejectedAsync(DeleteAsync())).Code);
        Assert.Equal(
            $"{pod.ResourceVersion}", _backend.Reviews.Last().Request.Text("oldObject", "metadata", "resourceVersion"));

        Task ExecAsync() => _api.Pipeline.AdmitConnectAsync(pod.Key, "exec", [], Caller.Server, default);

        Task DeleteAsync() =>
            _api.Pipeline.DeleteAsync(pod.Key, new(Caller.Server, null, 0, null, null, false, []), default);
    }

    [Fact]
    public async Task A_write_to_scale_is_presented_as_a_Scale()
    {
        var deployment = await _api.CreateAsync(Deployment.Resource, "d",
            $"spec: {{selector: {{matchLabels: {{a: b}}}}, template: {{metadata: {{labels: {{a: b}}}}, {PodSpec}}}}}");
        var cap = FakeBackend.Patched("""[{"op":"replace","path":"/spec/replicas","value":3}]""");
        await MutatingAsync(
            $"{_backend.Webhook("whole")}, {Rules("deployments")}",
            $"{_backend.Webhook("cap", cap)}, {Rules("'*/scale'")}");
        var scaled = await _api.PatchAsync(
            deployment.Key, "spec: {replicas: 9}", TestPipeline.Request() with { IsScale = true });
        Assert.Equal(3, scaled.ToDocument().Number("spec", "replicas"));
        var (_, request) = Assert.Single(_backend.Reviews);
        Assert.Equal(
            ("Scale", 1), (request.Text("oldObject", "kind"), request.Number("oldObject", "spec", "replicas")));
    }

    [Theory]
    [InlineData("""[{"op":"replace","path":"/metadata/name","value":"plugin.b"}]""")]
    [InlineData("""[{"op":"add","path":"/type","value":"controlplane.dev/plugin"}]""")]
    public async Task A_mutating_webhook_can_neither_see_nor_create_the_code_of_a_plugin(string patch)
    {
        const string Secrets = "metadata: {namespace: kube-system}";
        await _api.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        await MutatingAsync($"{_backend.Webhook("a", FakeBackend.Patched(patch))}, {Everything}");
        await _api.CreateAsync(Secret.Resource, "plugin.a", Secrets);
        Assert.Equal("", Calls);
        Assert.Contains("into a reserved record",
            (await RejectedAsync(_api.CreateAsync(Secret.Resource, "b", Secrets))).Message);
    }

    internal static async Task<ApiStatus> RejectedAsync(Task write) =>
        (await Assert.ThrowsAsync<ApiException>(() => write)).Status;

    private static string Rules(string resources) =>
        $"rules: [{{apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: [{resources}]}}]";

    private static JsonObject Label(string value) =>
        FakeBackend.Patched($$$"""[{"op":"add","path":"/metadata/labels","value":{"a":"{{{value}}}"}}]""");

    private string Dead()
    {
        var fields = _backend.Webhook("dead");
        _backend.Routes.Clear();
        return fields;
    }

    private Task<ResourceObject> MutatingAsync(params string[] webhooks) =>
        _api.CreateAsync(Registrations.Mutating, "hooks", $"webhooks: [{{{string.Join("}, {", webhooks)}}}]");

    private Task<ResourceObject> ValidatingAsync(params string[] webhooks) =>
        _api.CreateAsync(Registrations.Validating, "hooks", $"webhooks: [{{{string.Join("}, {", webhooks)}}}]");
}
