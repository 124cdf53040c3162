using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Health.Objects;

namespace ControlPlane.Tests.Health.Objects;

public sealed class DatabaseProblemsTests
{
    private static readonly DateTimeOffset Now = new(2026, 1, 1, 1, 0, 0, TimeSpan.Zero);

    private readonly GivenItems _items = [];

    [Theory]
    [InlineData("down primary replica",
        "ServicePartlyDown lacks a standby: Member a is not ready. The next fault stops writes.")]
    [InlineData("primary replica",
        "ServicePartlyDown lacks a standby: Member c is not ready. The next fault stops writes.")]
    [InlineData("primary down down",
        "ServiceDown accepts no writes: Member b is not ready. Member c is not ready. Writes wait for a standby.")]
    [InlineData("replica replica replica", "ServiceDown accepts no writes: There is no primary.")]
    public void The_members_of_a_database_have_one_problem(string roles, string expected)
    {
        var problem = Assert.Single(ClusterOf(roles).Problems);
        Assert.StartsWith(expected, $"{problem.Rank} {problem.What}: {problem.Reason}", StringComparison.Ordinal);
    }

    [Fact]
    public void A_primary_with_two_standbys_has_no_problem() =>
        Assert.Empty(ClusterOf("replica primary replica").Problems);

    [Theory]
    [InlineData("primary replica replica", "cannot fail over")]
    [InlineData("down replica replica", "accepts no writes")]
    public void An_unfinished_restore_is_reported_with_the_command_that_finishes_it(string roles, string expected)
    {
        var problem = Assert.Single(ClusterOf(roles, """{"timeline":2,"pause":true}""").Problems);
        Assert.Equal(expected, problem.What);
        Assert.Equal("controlplane app db restart postgres -n ns -a shop", problem.Command);
    }

    [Theory]
    [InlineData("a", true, "Member a: its disk is full. The primary cannot commit.")]
    [InlineData("b", false, "Member b: its disk is full. The next fault stops writes.")]
    public void A_ready_member_with_a_fault_does_not_count(string faulty, bool isOutage, string reason)
    {
        var cluster = ClusterOf("primary replica replica", faulty: faulty);
        var problem = Assert.Single(cluster.Problems);
        Assert.Equal(reason, problem.Reason);
        Assert.Equal(isOutage, DatabaseProblems.IsOutage(problem, cluster));
    }

    private ClusterSnapshot ClusterOf(string roles, string patroniStatus = "{}", string? faulty = null)
    {
        foreach (var (member, role) in DatabaseMembers.All.Zip(roles.Split(' ')))
        {
            var isReady = role != "down";
            var labels = "labels: {controlplane.dev/app: shop, controlplane.dev/database: postgres, "
                + $"{DatabaseMembers.MemberLabel}: {member}, {DatabaseMembers.RoleLabel}: {role} }}";
            var counts = $"spec: {{replicas: 1}}, status: {{readyReplicas: {(isReady ? 1 : 0)}, updatedReplicas: 1}}";
            var set = _items.Add("StatefulSet", $"ns/db-{member}", counts, labels);
            if (!isReady) continue;
            var fault = member == faulty ? ", controlplane.dev/database-fault: its disk is full" : "";
            _items.Add("Pod", $"ns/db-{member}-0",
                "status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}",
                $"{labels}, annotations: {{status: '{patroniStatus}'{fault} }}, {GivenItems.OwnedBy(set)}");
        }

        return new ClusterSnapshot(_items, Now);
    }
}
