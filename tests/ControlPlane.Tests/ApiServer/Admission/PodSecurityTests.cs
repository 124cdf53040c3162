using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

/// <summary>The differential tests compare the checks themselves with kube-apiserver's.</summary>
public sealed class PodSecurityTests
{
    private const string Plain = "containers: [{name: c, image: i}]";
    private const string AsProcess = "metadata: {annotations: {controlplane.dev/runtime: process}}";

    private static readonly ResourceKey Default = new(Namespace.Resource, null, "default");

    [Theory]
    [InlineData("baseline", $"spec: {{hostPID: true, {Plain}}}", "host namespaces (hostPID=true)")]
    [InlineData("baseline", $"{AsProcess}, spec: {{{Plain}}}", "host processes (pod must not have the annotation")]
    [InlineData("baseline", "spec: {volumes: [{name: v, nfs: {server: s, path: /}}], containers: [{name: c, image: i, "
        + "volumeMounts: [{name: v, mountPath: /v}]}]}", "inline nfs volumes (volume \"v\" must be replaced")]
    [InlineData("restricted", $"spec: {{{Plain}}}", "allowPrivilegeEscalation != false (container \"c\" must set")]
    [InlineData("restricted", $"spec: {{os: {{name: windows}}, {Plain}}}", "allowPrivilegeEscalation != false")]
    public async Task A_pod_that_violates_the_level_is_rejected(string level, string pod, string reason)
    {
        await using var api = await StartAsync(level);
        var error = await Assert.ThrowsAsync<ApiException>(() => api.CreateAsync(Pod.Resource, "p", pod));
        Assert.Equal(403, error.Status.Code);
        Assert.Contains($"violates PodSecurity \"{level}:latest\": {reason}", error.Message);
    }

    [Fact]
    public async Task A_baseline_pod_is_pinned_to_its_images_on_every_path()
    {
        await using var api = await StartAsync("baseline");
        var pod = await api.CreateAsync(Pod.Resource, "p", $"spec: {{{Plain}}}");
        Assert.Equal("images", RuntimeOf(pod));
        foreach (var subresource in (string?[])[null, "status"])
        {
            Assert.Equal("images", RuntimeOf(
                await api.PatchAsync(pod.Key, "metadata: {annotations: null}", subresource: subresource)));
            await Assert.ThrowsAsync<ApiException>(() => api.PatchAsync(pod.Key, AsProcess, subresource: subresource));
        }

        var binding = new PodBinding(
            "default", "p", "", "n1", new Dictionary<string, string> { [RuntimeLabels.Runtime] = "process" });
        await Assert.ThrowsAsync<ApiException>(() => api.Pipeline.BindAsync(binding, TestPipeline.Request(), default));
    }

    [Fact]
    public async Task An_ephemeral_container_is_checked_too()
    {
        await using var api = await StartAsync("baseline");
        var pod = await api.CreateAsync(Pod.Resource, "p", $"spec: {{{Plain}}}");
        var error = await Assert.ThrowsAsync<ApiException>(() => api.PatchAsync(pod.Key,
            "spec: {ephemeralContainers: [{name: e, image: i, securityContext: {privileged: true}}]}",
            subresource: "ephemeralcontainers"));
        Assert.Contains("privileged (container \"e\"", error.Message);
    }

    [Fact]
    public async Task A_new_level_warns_about_existing_pods_which_then_cannot_change_their_image()
    {
        await using var api = await StartAsync("privileged");
        var pod = await api.CreateAsync(Pod.Resource, "p", $"{AsProcess}, spec: {{{Plain}}}");
        var request = TestPipeline.Request();
        await api.PatchAsync(Default, Label("baseline"), request);
        Assert.Equal("p: host processes", request.Warnings[1]);
        Assert.Equal("process", RuntimeOf(await api.PatchAsync(pod.Key, "metadata: {labels: {a: b}}")));
        await Assert.ThrowsAsync<ApiException>(
            () => api.PatchAsync(pod.Key, "spec: {containers: [{name: c, image: j}]}"));
    }

    [Fact]
    public async Task A_workload_gets_a_warning_and_an_unknown_level_an_error()
    {
        await using var api = await StartAsync("baseline");
        var request = TestPipeline.Request();
        await api.CreateAsync(Job.Resource, "j",
            $"spec: {{template: {{spec: {{restartPolicy: Never, hostIPC: true, {Plain}}}}}}}", request);
        Assert.Contains("would violate PodSecurity \"baseline:latest\": host namespaces (hostIPC=true)",
            request.Warnings);
        var error = await Assert.ThrowsAsync<ApiException>(() => api.PatchAsync(Default, Label("strict")));
        Assert.Contains("must be one of privileged, baseline, restricted", error.Message);
    }

    private static string Label(string level) =>
        $"metadata: {{labels: {{pod-security.kubernetes.io/enforce: {level}}}}}";

    private static string RuntimeOf(ResourceObject pod) =>
        pod.ToDocument().Text("metadata", "annotations", RuntimeLabels.Runtime);

    private static async Task<TestPipeline> StartAsync(string level)
    {
        var api = await TestPipeline.StartAsync();
        await api.PatchAsync(Default, Label(level));
        return api;
    }
}
