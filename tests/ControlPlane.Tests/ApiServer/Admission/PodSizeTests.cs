using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class PodSizeTests
{
    [Theory]
    [InlineData("initContainers: [*]", "{name: c#, image: i}", 99, 100, "has 101 containers")]
    [InlineData("volumes: [*]", "{name: v#}", 500, 501, "has 501 volumes")]
    [InlineData("affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [*]}}",
        "{topologyKey: k#}", 64, 65, "has 65 pod affinity terms")]
    [InlineData("securityContext: {supplementalGroups: [*]}", "#", 19_900, 20_000, "the limit is 20000; shorten")]
    public async Task A_large_pod_or_template_is_rejected_and_a_stored_one_stays_writable(
        string field, string element, int accepted, int rejected, string message)
    {
        await using var api = await TestPipeline.StartAsync();
        var old = await api.CreateAsync(Pod.Resource, "old", Spec(accepted));
        var name = field.Split(':')[0];
        await api.OverwriteAsync(
            old, pod => pod["spec"]![name] = TestPipeline.Parse(Spec(rejected))["spec"]![name]!.DeepClone());

        await api.PatchAsync(old.Key, "metadata: {labels: {a: b}}");
        await api.CreateAsync(Pod.Resource, "largest", Spec(accepted));
        var error = await Assert.ThrowsAsync<ApiException>(() => api.CreateAsync(Pod.Resource, "a", Spec(rejected)));
        Assert.Contains(message, error.Message);
        error = await Assert.ThrowsAsync<ApiException>(
            () => api.CreateAsync(Job.Resource, "a", $"spec: {{template: {{{Spec(rejected)}}}}}"));
        Assert.Contains("spec.template.spec: Forbidden", error.Message);

        string Spec(int count) =>
            "spec: {restartPolicy: Never, automountServiceAccountToken: false, containers: [{name: c, image: i}], "
            + field.Replace("*", string.Join(", ", Enumerable.Range(1, count).Select(n => element.Replace("#", $"{n}"))))
            + "}";
    }
}
