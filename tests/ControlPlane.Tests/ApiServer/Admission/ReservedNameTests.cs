using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.RuntimeClasses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Admission.Tenancy;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Writes;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class ReservedNameTests
{
    private const string Containers = "containers: [{name: c, image: i}]";
    private const string InSystem = "metadata: {namespace: kube-system}";
    private const string Handler = RuntimeClassAdmission.HandlerAnnotation;

    private static readonly Caller Alice = new("alice", [Caller.Authenticated]);

    private static WriteRequest AsAlice => TestPipeline.Request(Alice);

    [Fact]
    public void The_reference_lists_exactly_the_reserved_names()
    {
        var section = Repository.Read("docs/reference/annotations.md").Split("\n## ")
            .Single(part => part.StartsWith("Reserved", StringComparison.Ordinal));
        var documented = Regex.Matches(section, @"^\| `(\S+)` \| (\w+) \| (\w+) \|", RegexOptions.Multiline)
            .Select(row => $"{row.Groups[1]} {row.Groups[2]} {row.Groups[3]}");
        Assert.Equal(
            ReservedNames.Annotations.Select(row => $"{row.Name} {row.Resource.Kind.Kind} {row.Writer}").Concat(
                ReservedNames.Records.Select(row => $"{row.Name} {row.Resource.Kind.Kind} {row.Writer}")).Order(),
            documented.Order());
    }

    [Theory]
    [InlineData("controlplane-features")]
    [InlineData("cluster-network")]
    public async Task The_deletion_of_the_clusters_settings_must_be_forced(string name)
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        await api.CreateAsync(ConfigMap.Resource, ClusterFeature.Key.Name, InSystem);
        await api.CreateAsync(ConfigMap.Resource, ClusterRanges.ConfigMapName, InSystem);
        var key = ClusterFeature.Key with { Name = name };
        var plain = new DeleteRequest(TestPipeline.Request().Caller, null, null, null, null, DryRun: true, []);

        var rejection = await Assert.ThrowsAsync<ApiException>(() => api.Pipeline.DeleteAsync(key, plain, default));
        Assert.Contains($"{name} --force --grace-period=0", rejection.Message);
        Assert.True((await api.Pipeline.DeleteAsync(key, plain with { GracePeriodSeconds = 0 }, default)).IsGone);
    }

    [Fact]
    public async Task A_role_opens_no_reserved_record_but_an_unchanged_one_can_be_applied()
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(Namespace.Resource, "kube-system", "spec: {}");
        foreach (var row in ReservedNames.Records)
        {
            var name = row.Name.Replace("*", "a").Replace("HASH", UserRecords.IdOf("ann"));
            var key = new ResourceKey(row.Resource, "kube-system", name);
            var isOwn = row.Writer == ReservedFor.Creator;

            // An update of a Lease waits for the batching window of the previous one.
            api.Time.Advance(TimeSpan.FromSeconds(1));
            if (!isOwn) await RejectedAsync(403, api.CreateAsync(row.Resource, name, InSystem, AsAlice));
            await api.CreateAsync(row.Resource, name, InSystem, isOwn ? AsAlice : null);
            await RejectedAsync(403, api.PatchAsync(key, "metadata: {finalizers: [a.test/b]}", AsAlice));
            await RejectedAsync(
                403, api.Pipeline.DeleteAsync(key, new(Alice, null, null, null, null, false, []), default));
            await api.PatchAsync(key, Annotated("kubectl.kubernetes.io/last-applied-configuration", "x"), AsAlice);
            await api.CreateAsync(row.Resource, name, "metadata: {namespace: default}", AsAlice);
        }

        await RejectedAsync(403, api.PatchAsync(ClusterFeature.Key, "data: {ingress: 'false'}", AsAlice));
        await RejectedAsync(
            403, api.CreateAsync(Secret.Resource, "innocent", $"{InSystem}, type: controlplane.dev/plugin", AsAlice));
        await api.CreateAsync(ConfigMap.Resource, "user-settings", InSystem, AsAlice);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("status")]
    public async Task A_user_can_neither_replace_nor_remove_the_handler_of_a_RuntimeClass(string? subresource)
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(RuntimeClassAdmission.Resource, "sandbox", "handler: runsc");
        var pod = await api.CreateAsync(
            Pod.Resource, "p", $"spec: {{runtimeClassName: sandbox, {Containers}}}", AsAlice);

        await RejectedAsync(422, api.PatchAsync(pod.Key, Annotated(Handler, "runc"), AsAlice, subresource));
        foreach (var change in (string[])[Annotated(Handler, "runsc"), "metadata: {annotations: null}"])
        {
            Assert.Equal("runsc", ValueOf(await api.PatchAsync(pod.Key, change, AsAlice, subresource), Handler));
        }

        Assert.Equal("kata", ValueOf(await api.PatchAsync(pod.Key, Annotated(Handler, "kata")), Handler));
    }

    // The server creates the pods of a user's template.
    [Theory]
    [InlineData(Handler)]
    [InlineData(Pod.GpusAnnotation)]
    public async Task A_new_pod_loses_reserved_annotations_whoever_creates_it(string name)
    {
        await using var api = await TestPipeline.StartAsync();
        var request = TestPipeline.Request();
        var pod = await api.CreateAsync(
            Pod.Resource, "p", $"{Annotated(name, "x")}, spec: {{{Containers}}}", request);
        Assert.Null(ValueOf(pod, name));
        Assert.Contains($"metadata.annotations[{name}]: has no effect: the system sets it", request.Warnings);
    }

    [Fact]
    public async Task Only_an_agent_changes_the_owner_of_its_node()
    {
        await using var api = await TestPipeline.StartAsync();
        var agent = new Caller("system:node:n1", [Caller.Nodes]);
        var node = await api.CreateAsync(
            Node.Resource, "n1", Annotated(Node.AgentAnnotation, "a"), TestPipeline.Request(agent));
        Assert.Equal("a", ValueOf(node, Node.AgentAnnotation));
        await RejectedAsync(422, api.PatchAsync(node.Key, Annotated(Node.AgentAnnotation, "b"), AsAlice));
        node = await api.PatchAsync(node.Key, Annotated(Node.AgentAnnotation, "b"), TestPipeline.Request(agent));
        Assert.Equal("b", ValueOf(node, Node.AgentAnnotation));
    }

    [Fact]
    public async Task An_unknown_runtime_is_rejected_in_pods_and_templates()
    {
        const string Template = "metadata: {labels: {a: b}, annotations: {controlplane.dev/runtime: auto}}, "
            + $"spec: {{{Containers}}}";
        await using var api = await TestPipeline.StartAsync();
        await RejectedAsync(422, api.CreateAsync(Pod.Resource, "p", Template));
        var error = await RejectedAsync(422, api.CreateAsync(
            Deployment.Resource, "d", $"spec: {{selector: {{matchLabels: {{a: b}}}}, template: {{{Template}}}}}"));
        Assert.Contains("spec.template.metadata.annotations[controlplane.dev/runtime]: Unsupported value", error);
    }

    private static string Annotated(string name, string value) => $"metadata: {{annotations: {{{name}: {value}}}}}";

    private static string? ValueOf(ResourceObject item, string name) =>
        item.ToDocument().TextOrNull("metadata", "annotations", name);

    private static async Task<string> RejectedAsync(int code, Task write)
    {
        var error = await Assert.ThrowsAsync<ApiException>(() => write);
        Assert.True(error.Status.Code == code, error.Message);
        return error.Message;
    }
}
