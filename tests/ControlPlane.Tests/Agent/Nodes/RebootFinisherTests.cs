using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Harness;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Problems;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Agent.Nodes;

public sealed class RebootFinisherTests
{
    private readonly TestApi _api = new();

    private Node Stored => _api.All<Node>()[0];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_boot_lifts_the_cordon_unless_an_operator_had_set_it(bool wasCordoned)
    {
        _api.Create(Node.Resource, Given.NodeDocument("a", spec: wasCordoned ? "{'unschedulable':true}" : "{}"));
        Report("first", isReady: true);

        // The second is that of a repeated command.
        _api.Patch(Stored.ToKey(), PlannedReboot.MarkPatch(Stored));
        _api.Patch(Stored.ToKey(), PlannedReboot.MarkPatch(Stored));
        Assert.True(Stored.Spec.Unschedulable);
        Assert.False(PlannedReboot.HasReturned(Stored));

        await using var tasks = new TaskSupervisor(NullLogger.Instance, TimeProvider.System);
        var finisher = new RebootFinisher(_api, tasks, TimeProvider.System);
        finisher.Start();
        Report("second", isReady: true);
        finisher.OnNodeChanged(Stored);
        await Eventually.UntilAsync(() => !PlannedReboot.IsSet(Stored), () => "the end of the reboot");
        Assert.Equal(wasCordoned, Stored.Spec.Unschedulable);
    }

    [Fact]
    public void Only_the_absence_of_a_marked_host_is_posted_late()
    {
        var now = DateTimeOffset.UtcNow;
        _api.Create(Node.Resource, Given.NodeDocument("a"));
        Report("first", isReady: false);
        Assert.Equal("", DelayedAt(now));

        _api.Patch(Stored.ToKey(), PlannedReboot.MarkPatch(Stored));
        Assert.Equal("a server/a", DelayedAt(now));

        // Its server may start later than its agent.
        Report("second", isReady: true);
        _api.Patch(Stored.ToKey(), PlannedReboot.UnmarkPatch(Stored, now));
        Assert.Equal("server/a", DelayedAt(now.AddMinutes(1)));
        Assert.Equal("", DelayedAt(now.AddMinutes(3)));
    }

    private string DelayedAt(DateTimeOffset now)
    {
        var items = _api.All(Node.Resource).Select(item => new ClusterItem(item, item.As<Node>()));
        List<ClusterProblem> servers = [Down("a"), Down("b")];
        var problems = new ClusterSnapshot(items, now, null, null, servers).Problems;
        var delayed = problems.Where(problem => problem.Delay == TimeSpan.FromMinutes(10));
        return string.Join(' ', delayed.Select(problem => problem.About.Name).Order(StringComparer.Ordinal));

        ClusterProblem Down(string name) => ServerProblems.OfMember(name, "h:1", now, isDiskFull: false, now)!;
    }

    private void Report(string boot, bool isReady) => _api.Patch(Stored.ToKey(), Given.Parse($$"""
        {'status':{'nodeInfo':{'bootID':'{{boot}}'},'conditions':[{'type':'Ready','status':'{{isReady}}'}]} }
        """), "status");
}
