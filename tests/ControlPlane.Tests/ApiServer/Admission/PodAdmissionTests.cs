using System.Text.Json.Nodes;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.RuntimeClasses;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Patches;
using ControlPlane.ApiServer.Admission;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class PodAdmissionTests
{
    private const string Token = DefaultTokenVolume.Name;
    private const string TokenPath = DefaultTokenVolume.MountPath;
    private const string Plain = "containers: [{name: a, image: i}]";
    private const string OptOut = "automountServiceAccountToken: false";

    [Theory]
    [InlineData($"initContainers: [{{name: i, image: i}}], {Plain}", $"{Token}; i={Token}; a={Token}")]
    [InlineData($"{OptOut}, {Plain}", "; a=")]
    [InlineData($"serviceAccountName: without, {Plain}", "; a=")]
    [InlineData($"serviceAccountName: without, automountServiceAccountToken: true, {Plain}", $"{Token}; a={Token}")]
    [InlineData($"volumes: [{{name: kube-api-access-x}}], {Plain}", "kube-api-access-x; a=kube-api-access-x")]
    public async Task A_new_pod_shows_its_token_volume_unless_it_or_its_account_opts_out(string spec, string expected)
    {
        await using var api = await TestPipeline.StartAsync();
        await api.CreateAsync(ServiceAccount.Resource, "without", OptOut);
        var pod = await api.CreateAsync(Pod.Resource, "p", $"spec: {{{spec}}}");
        Assert.Equal(expected, VolumesOf(pod));
        var exported = $"spec: {pod.ToDocument()["spec"]!.ToJsonString()}";
        Assert.Equal(expected, VolumesOf(await api.CreateAsync(Pod.Resource, "copy", exported)));
    }

    [Theory]
    [InlineData("emptyDir: {}", TokenPath + "/", "v; a=v")]
    [InlineData("secret: {secretName: s}", "/run/secrets", "v; a=v")]
    [InlineData("secret: {secretName: s}", "/run/secret", $"v,{Token}; a=v,{Token}")]
    [InlineData("emptyDir: {}", "/var/run", $"v,{Token}; a=v,{Token}")]
    public async Task The_token_is_not_mounted_where_it_would_keep_the_container_from_starting(
        string source, string path, string expected)
    {
        await using var api = await TestPipeline.StartAsync();
        var pod = await api.CreateAsync(Pod.Resource, "p", $"spec: {{{Mounting("v", source, path)}}}");
        Assert.Equal(expected, VolumesOf(pod));
    }

    [Fact]
    public async Task The_original_manifest_changes_nothing()
    {
        await using var api = await TestPipeline.StartAsync();
        var manifest = $"spec: {{{Mounting("v", "emptyDir: {}", "/v")}}}";
        var pod = await api.CreateAsync(Pod.Resource, "p", manifest);
        // A merge patch replaces both lists.
        Assert.Equal(pod.ResourceVersion, (await api.PatchAsync(pod.Key, manifest)).ResourceVersion);
        await Assert.ThrowsAsync<ApiException>(() => api.PatchAsync(pod.Key, $"spec: {{{Plain}}}"));

        // A plug-in would replace a pod that differs from its manifest.
        var applied = TestPipeline.Parse(manifest);
        var stored = pod.ToDocument();
        Assert.Empty(ThreeWayMerge.Difference(stored, ThreeWayMerge.Merge(applied, applied, stored, Pod.Resource)));
    }

    [Theory]
    [InlineData("{op: add, path: /spec/containers/-, value: {name: b, image: i}}", $"{Token}; a={Token}; b={Token}")]
    [InlineData("{op: add, path: /spec/automountServiceAccountToken, value: false}", "; a=")]
    [InlineData("{op: add, path: /spec/volumes, value: [{name: v}]}", $"v,{Token}; a={Token}")]
    [InlineData("{op: add, path: /spec/volumes/-, value: {name: v}}, {op: add, "
        + $"path: /spec/containers/0/volumeMounts/-, value: {{name: v, mountPath: {TokenPath}}}}}", "v; a=v")]
    public async Task The_mounts_follow_the_changes_of_a_webhook(string operations, string expected)
    {
        await using var api = await TestPipeline.StartAsync(new Webhook(operations));
        Assert.Equal(expected, VolumesOf(await api.CreateAsync(Pod.Resource, "p", $"spec: {{{Plain}}}")));
    }

    [Fact]
    public async Task A_pod_that_opts_out_keeps_the_volume_that_it_declares()
    {
        await using var api = await TestPipeline.StartAsync(new Webhook("{op: add, path: /spec/hostname, value: h}"));
        var spec = $"spec: {{{OptOut}, {Mounting(Token, "emptyDir: {}", TokenPath)}}}";
        Assert.Equal($"{Token}; a={Token}", VolumesOf(await api.CreateAsync(Pod.Resource, "p", spec)));
    }

    [Theory]
    [InlineData(DefaultTokenVolume.ExpirationSeconds, 0)]
    [InlineData(600, 1)]
    public async Task The_agent_substitutes_its_default_volume_only_for_an_unchanged_one(int seconds, int mountCount)
    {
        await using var api = await TestPipeline.StartAsync(new Webhook($"{{op: add, value: {seconds}, "
            + "path: /spec/volumes/0/projected/sources/0/serviceAccountToken/expirationSeconds}"));
        var pod = (await api.CreateAsync(Pod.Resource, "p", $"spec: {{{Plain}}}")).As<Pod>();
        Assert.Equal(mountCount, TokenVolumes.WithoutAdmittedMount(pod, pod.Spec.Containers[0]).VolumeMounts.Length);
    }

    [Fact]
    public async Task An_ephemeral_container_gets_the_token_only_if_it_mounts_the_volume()
    {
        await using var api = await TestPipeline.StartAsync();
        var key = (await api.CreateAsync(Pod.Resource, "p", $"spec: {{{Plain}}}")).Key;
        var pod = (await api.PatchAsync(key, "spec: {ephemeralContainers: [{name: d, image: i}, "
            + $"{{name: e, image: i, volumeMounts: [{{name: {Token}, mountPath: {TokenPath}}}]}}]}}",
            subresource: "ephemeralcontainers")).As<Pod>();
        Assert.Equal([0, 1], pod.Spec.EphemeralContainers
            .Select(container => TokenVolumes.WithoutAdmittedMount(pod, container).VolumeMounts.Length));
    }

    [Fact]
    public async Task A_missing_RuntimeClass_rejects_only_a_new_pod()
    {
        await using var api = await TestPipeline.StartAsync();
        const string Spec = $"spec: {{runtimeClassName: runsc, {Plain}}}";
        var stored = await api.CreateAsync(Pod.Resource, "before", $"spec: {{{Plain}}}");
        await api.OverwriteAsync(stored, pod => pod["spec"]!["runtimeClassName"] = "runsc");

        var error = await Assert.ThrowsAsync<ApiException>(() => api.CreateAsync(Pod.Resource, "p", Spec));
        Assert.Contains("is forbidden: pod rejected: RuntimeClass \"runsc\" not found", error.Message);
        await api.PatchAsync(stored.Key, "metadata: {labels: {a: b}}");
        await api.CreateAsync(RuntimeClassAdmission.Resource, "runsc", "handler: runsc");
        await api.CreateAsync(Pod.Resource, "p", Spec);
    }

    private static string Mounting(string name, string source, string path) => $"volumes: [{{name: {name}, {source}}}],"
        + $" containers: [{{name: a, image: i, volumeMounts: [{{name: {name}, mountPath: {path}}}]}}]";

    // Lists the pod's volumes, and then the mounts of each container.
    private static string VolumesOf(ResourceObject pod)
    {
        var spec = pod.ToDocument()["spec"];
        return string.Join("; ", spec.Items("initContainers").Concat(spec.Items("containers"))
            .Select(one => $"{one.Text("name")}={Names(one, "volumeMounts")}").Prepend(Names(spec, "volumes")));

        static string Names(JsonNode? owner, string list) =>
            string.Join(',', owner.Items(list).Select(item => item.Text("name")));
    }

    private sealed class Webhook(string operations) : AdmissionPlugin
    {
        public override bool Handles(in AdmissionTarget target) => target.Resource == Pod.Resource;

        public override bool NeedsAsync(AdmissionRequest request) => true;

        public override ValueTask MutateAsync(AdmissionRequest request, CancellationToken cancellationToken)
        {
            var patch = TestPipeline.Parse($"patch: [{operations}]")["patch"]!;
            request.Object = Patch.Apply(PatchKind.Json, request.Object!, patch, Pod.Resource);
            return default;
        }
    }
}
