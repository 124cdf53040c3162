using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Client.Yaml;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class TaskAdmissionTests
{
    private const string Containers = "restartPolicy: Never, containers: [{name: c, image: i}]";

    private static readonly Caller Alice = new("alice", [Caller.Authenticated]);

    [Theory]
    [InlineData(TaskSource.Resume, "train")]
    [InlineData(TaskSource.Inputs, "in=train")]
    public async Task Reading_a_result_needs_the_right_to_fetch_and_pins_the_job(string annotation, string value)
    {
        await using var api = await TestPipeline.StartAsync();
        var source = await api.CreateAsync(Job.Resource, "train", $"spec: {{template: {{spec: {{{Containers}}}}}}}");
        var pod = Reader(value);
        var created = (await api.CreateAsync(Pod.Resource, "reader", pod)).ToDocument();
        var pinned = created.Text("metadata", "annotations", annotation);
        Assert.Equal($"{value}@{source.Uid}", pinned);
        var missing = Reader(value.Replace("train", "other"));
        await Assert.ThrowsAsync<ApiException>(() => api.CreateAsync(Pod.Resource, "lost", missing));

        var admission = new TaskAdmission(new NoExec());
        var job = YamlDocuments.Read($"spec: {{template: {{{pod}}}}}", "job")[0].Root.AsObject();
        var changed = created.DeepClone().AsObject();
        changed.Items("spec", "containers").Single()["image"] = "other";
        Assert.Equal(403, Assert.Throws<ApiException>(() => Validate(Pod.Resource, created, null)).Status.Code);
        Assert.Throws<ApiException>(() => Validate(Job.Resource, job, null));
        Assert.Throws<ApiException>(() => Validate(Pod.Resource, changed, created));
        Validate(Pod.Resource, created, created);

        var debugging = new AdmissionTarget(Pod.Resource, "ephemeralcontainers", AdmissionOperation.Update);
        var debugged = created.DeepClone().AsObject();
        debugged["spec"]!["ephemeralContainers"] = JsonNode.Parse("""[{"name": "debug", "image": "i"}]""");
        Assert.True(admission.Handles(debugging));
        Assert.Throws<ApiException>(() => Validate(Pod.Resource, debugged, created));

        string Reader(string text) => $"metadata: {{annotations: {{{annotation}: '{text}'}}}}, "
            + $"spec: {{{Containers}, volumes: [{{name: in, emptyDir: {{}}}}]}}";

        void Validate(ResourceDescriptor resource, JsonObject document, JsonObject? old)
        {
            var target = new AdmissionTarget(resource, null, AdmissionOperation.Update);
            admission.Validate(new AdmissionRequest(target, Alice, null!, []) { Object = document, OldObject = old });
        }
    }

    [Theory]
    [InlineData("{}", "true", "300")]
    [InlineData("{}", "false", null)]
    [InlineData("{controlplane.dev/resume: 'true'}", "true", null)]
    [InlineData("{controlplane.dev/lost-after-seconds: never}", "true", "never")]
    public async Task Only_a_repeatable_task_is_given_up_by_default(
        string annotations, string readOnly, string? expected)
    {
        await using var api = await TestPipeline.StartAsync();
        var claim = $"{{name: v, persistentVolumeClaim: {{claimName: c, readOnly: {readOnly}}}}}";
        var pod = await api.CreateAsync(Pod.Resource, "task",
            $"metadata: {{labels: {{{JobMarkers.NameLabel}: a}}, annotations: {annotations}}}, "
            + $"spec: {{{Containers}, volumes: [{claim}]}}");
        Assert.Equal(expected, pod.ToDocument().TextOrNull("metadata", "annotations", JobMarkers.LostAfterSeconds));
    }

    [Theory]
    [InlineData("true", "null", "900")]
    [InlineData("false", "null", null)]
    [InlineData("true", "60", null)]
    public async Task Only_a_task_on_a_terminal_without_a_time_limit_needs_a_session(
        string tty, string deadline, string? expected)
    {
        await using var api = await TestPipeline.StartAsync();
        var pod = await api.CreateAsync(Pod.Resource, "task", $"metadata: {{labels: {{{JobMarkers.NameLabel}: a}}}}, "
            + $"spec: {{containers: [{{name: a, image: a, tty: {tty}}}], activeDeadlineSeconds: {deadline}}}");
        Assert.Equal(expected, pod.ToDocument().TextOrNull("metadata", "annotations", JobMarkers.UnattachedSeconds));
    }

    private sealed class NoExec : IAuthorizer
    {
        public bool Allows(Caller caller, in AccessRequest request) => request.Subresource != "exec";
    }
}
