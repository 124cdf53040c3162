using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Dashboard.Actions;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Dashboard;

public sealed class ObjectActionsTests
{
    private const string Work = "'template':{'spec':{'restartPolicy':'Never','containers':[{'name':'c','image':'i'}]}}";

    private readonly TestApi _api = new();

    [Fact]
    public void A_schedule_runs_now_under_the_name_of_that_run()
    {
        var cron = _api.Create(CronJob.Resource, Given.Parse(
            "{'metadata':{'name':'backup'},'spec':{'schedule':'0 3 * * *',"
            + "'jobTemplate':{'metadata':{'labels':{'team':'a'}},'spec':{" + Work + "}}}}"));
        Assert.Equal(["Run now", "Suspend", "Delete"], LabelsOf(cron));
        var made = _api.Create(Job.Resource, Assert.IsType<CreateChange>(ActionOf(cron, "run").Change).Document);
        Assert.StartsWith("backup-", made.Name);
        Assert.Equal("a", made.ToDocument().Text("metadata", "labels", "team"));
        Assert.Equal(cron.Uid, made.As<Job>().Metadata.ControllerRef?.Uid);
    }

    [Fact]
    public void A_finished_job_reruns_as_a_copy_and_a_running_one_can_be_suspended()
    {
        var job = _api.Create(Job.Resource,
            Given.Parse("{'metadata':{'name':'" + new string('j', 63) + "'},'spec':{" + Work + "}}"));
        Assert.Equal(["Suspend", "Delete"], LabelsOf(job));
        job = _api.Patch(job.Key, Given.Parse("{'status':{'startTime':'2026-01-01T00:00:00Z','failed':1,'conditions':["
            + "{'type':'FailureTarget','status':'True'},{'type':'Failed','status':'True'}]}}"), "status");
        Assert.Equal(["Run again", "Delete"], LabelsOf(job));
        var copy = _api.Create(Job.Resource, Assert.IsType<CreateChange>(ActionOf(job, "run").Change).Document);
        Assert.NotEqual(job.Name, copy.Name);
        Assert.False(copy.As<Job>().IsFinished);
        Assert.Equal(copy.Uid,
            copy.ToDocument().Text("spec", "selector", "matchLabels", "batch.kubernetes.io/controller-uid"));
    }

    [Fact]
    public void A_node_is_cordoned_uncordoned_and_drained()
    {
        var node = _api.Create(Node.Resource, Given.Parse("{'metadata':{'name':'n'}}"));
        Assert.Equal(["Cordon", "Drain", "Delete"], LabelsOf(node));
        node = _api.Patch(node.Key, Given.Parse("{'spec':{'unschedulable':true}}"));
        Assert.Equal("kubectl uncordon n", ActionOf(node, "uncordon").Command);
        var opening = Assert.IsType<PatchChange>(ActionOf(node, "uncordon").Change);
        node = _api.Patch(node.Key, opening.Patch.AsObject());
        Assert.False(node.As<Node>().Spec.Unschedulable);
    }

    [Theory]
    [InlineData("a\nb\nc", "a\nb\nc", "")]
    [InlineData("a\nb\nc", "a\nx\nc", "  a\n- b\n+ x\n  c\n")]
    [InlineData("a", "a\nb", "  a\n+ b\n")]
    [InlineData(
        "1\n2\n3\n4\n5\n6\n7\n8\n9", "0\n2\n3\n4\n5\n6\n7\n8\n0", "- 1\n+ 0\n  2\n  3\n  …\n  7\n  8\n- 9\n+ 0\n")]
    public void A_diff_is_shown_line_by_line(string before, string after, string wanted) =>
        Assert.Equal(wanted, LineDiff.Between(before, after));

    private static IEnumerable<string> LabelsOf(ResourceObject item) => ActionsOf(item).Select(action => action.Label);

    private static ObjectAction ActionOf(ResourceObject item, string name) =>
        ActionsOf(item).Single(action => action.Name == name);

    private static IEnumerable<ObjectAction> ActionsOf(ResourceObject item) =>
        ObjectActions.Of(item, new([], DateTimeOffset.UtcNow), DateTimeOffset.UtcNow);
}
