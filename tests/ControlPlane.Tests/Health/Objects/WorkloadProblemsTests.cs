using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;

namespace ControlPlane.Tests.Health.Objects;

public sealed class WorkloadProblemsTests
{
    private static readonly DateTimeOffset Now = new(2026, 1, 1, 1, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("ReplicaSetUpdated", 0, ProblemRank.Warning)]
    [InlineData("ProgressDeadlineExceeded", 0, ProblemRank.ServiceDown)]
    [InlineData("ProgressDeadlineExceeded", 1, ProblemRank.ServicePartlyDown)]
    public void An_endless_init_container_is_an_error_after_the_deadline(string reason, int ready, ProblemRank rank)
    {
        GivenItems items = [];
        var deployment = items.Add("Deployment", "ns/d",
            $"status: {{readyReplicas: {ready}, conditions: [{{type: Progressing, reason: {reason}}}]}}");
        items.Add("Pod", "ns/p",
            "status: {phase: Pending, initContainerStatuses: [{name: migrate, state: {running: {}}}]}",
            GivenItems.OwnedBy(deployment));

        var problem = Assert.Single(new ClusterSnapshot(items, Now).Problems);

        Assert.Equal(rank, problem.Rank);
        Assert.EndsWith("Its init container migrate is still running.", problem.Reason);
    }

    [Theory]
    [InlineData("ReplicaSetUpdated", "is starting")]
    [InlineData("ProgressDeadlineExceeded", "has a stalled rollout")]
    public void A_pod_that_has_just_started_does_not_excuse_a_missed_deadline(string reason, string symptom)
    {
        const string Time = "'2026-01-01T00:59:50Z'";
        GivenItems items = [];
        var deployment = items.Add(
            "Deployment", "ns/d", $"status: {{conditions: [{{type: Progressing, reason: {reason}}}]}}");
        var running = $"containerStatuses: [{{name: c, state: {{running: {{startedAt: {Time}}}}}}}]";
        var pod = items.Add("Pod", "ns/p", $"status: {{phase: Running, {running}}}", GivenItems.OwnedBy(deployment));
        items.Add("Event", "ns/e", $"type: Warning, reason: Unhealthy, message: refused, lastTimestamp: {Time}, "
            + $"involvedObject: {{uid: {pod.Uid}}}");

        Assert.Equal(symptom, Assert.Single(new ClusterSnapshot(items, Now).Problems).What);
    }
}
