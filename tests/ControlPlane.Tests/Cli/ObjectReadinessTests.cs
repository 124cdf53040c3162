using ControlPlane.Api.Kinds;
using ControlPlane.Applying;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.Cli;

public sealed class ObjectReadinessTests
{
    private const string Seen = "observedGeneration: 2";
    private const string Stalled = "conditions: [{type: Progressing, reason: ProgressDeadlineExceeded}]";
    private const string OneNew = "updatedReplicas: 1, availableReplicas: 1";

    [Theory]
    [InlineData("Deployment", "", $"{Seen}, replicas: 1, {OneNew}", "Ready")]
    [InlineData("Deployment", "", $"observedGeneration: 1, replicas: 1, {OneNew}", "Progressing")]
    [InlineData("Deployment", "", $"{Seen}, replicas: 2, {OneNew}", "Progressing")]
    [InlineData("Deployment", "", $"{Seen}, {Stalled}", "Failed")]
    [InlineData("Deployment", "", $"observedGeneration: 1, {Stalled}", "Progressing")]
    [InlineData("Deployment", "replicas: 0", Seen, "Ready")]
    [InlineData("StatefulSet", "", $"{Seen}, readyReplicas: 1", "Progressing")]
    [InlineData("StatefulSet", "updateStrategy: {type: OnDelete}", $"{Seen}, readyReplicas: 1", "Ready")]
    [InlineData("StatefulSet", "updateStrategy: {rollingUpdate: {partition: 1}}", $"{Seen}, readyReplicas: 1", "Ready")]
    [InlineData("DaemonSet", "", "", "Progressing")]
    [InlineData("Job", "", "failed: 1", "Progressing")]
    [InlineData("Job", "", "conditions: [{type: Failed, status: 'True'}]", "Failed")]
    [InlineData("Pod", "restartPolicy: Never", "conditions: [{type: Ready, status: 'True'}]", "Progressing")]
    [InlineData("Pod", "", "conditions: [{type: Ready, status: 'True'}]", "Ready")]
    [InlineData("VolumeMove", "", "phase: Failed", "Failed")]
    [InlineData("PersistentVolumeClaim", "", "phase: Pending", "Undetermined")]
    [InlineData("Queue", "", "", null)]
    public void Only_the_status_of_the_applied_generation_counts(string kind, string spec, string status, string? state)
    {
        var item = ObjectOf(kind, spec, status);
        Assert.Equal(state, ObjectReadiness.Of(item, item)?.State.ToString());
    }

    [Fact]
    public void A_Deployment_that_is_deleted_or_ready_with_another_template_has_failed()
    {
        var applied = ObjectOf("Deployment", "template: {version: 2}", "");
        var reverted = ObjectOf("Deployment", "template: {version: 1}", $"{Seen}, replicas: 1, {OneNew}");
        Assert.Equal(ReadinessState.Failed, ObjectReadiness.Of(applied, reverted)?.State);
        Assert.Equal(ReadinessState.Failed, ObjectReadiness.Of(applied, null)?.State);
    }

    private static ResourceObject ObjectOf(string kind, string spec, string status)
    {
        var document = TestPipeline.Parse($"metadata: {{generation: 2}}, spec: {{{spec}}}, status: {{{status}}}");
        return new(KindTable.Served.All.First(one => one.Kind.Kind == kind), "ns", "a", "1", 2, JsonBytes.Of(document));
    }
}
