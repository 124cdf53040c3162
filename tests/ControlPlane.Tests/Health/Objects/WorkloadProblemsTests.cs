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
}
