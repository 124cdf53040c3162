using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Views;

namespace ControlPlane.Tests.Controllers.Deployments;

public sealed class AutomaticRollbackTests
{
    private readonly ControllerStage _stage = new();

    private Deployment Stored => _stage.Api.Find<Deployment>("ns", "d")!;

    private string? Progress => Stored.Status.Conditions.Find("Progressing")!.Reason;

    [Theory]
    [InlineData("RollingUpdate")]
    [InlineData("Recreate")]
    public void The_good_revision_runs_through_scaling_until_the_template_changes(string strategy)
    {
        FailRollout(strategy);
        Assert.Equal(("broken", "good=1", "ProgressDeadlineExceeded"), (Image(), Sizes(), Progress));
        Assert.True(Stored.Status.Conditions.IsTrue(Revisions.RolledBack));

        foreach (var replicas in (int[])[3, 0, 2])
        {
            Run($"patch deployments d {{'spec':{{'replicas':{replicas}}}}}", "run all", "gone all", "wait 10");
            Assert.Equal((replicas == 0 ? "" : $"good={replicas}", "ProgressDeadlineExceeded"), (Sizes(), Progress));
        }

        Assert.Equal(2, Revisions.Of(Stored));
        Run(SetImage("fixed"), "run all", "gone all", "run all", "gone all", "run all");
        Assert.Equal(("fixed=2", "NewReplicaSetAvailable"), (Sizes(), Progress));
        Assert.Null(Stored.Status.Conditions.Find(Revisions.RolledBack));
    }

    [Fact]
    public void A_failed_template_that_returns_gets_a_whole_deadline()
    {
        FailRollout("RollingUpdate");
        Run(SetImage("worse"), "wait 4", "gone all");

        Run(SetImage("broken"), "wait 2");
        Assert.Equal(("broken=1 good=1", "ReplicaSetUpdated"), (Sizes(), Progress));
        Run("wait 2");
        Assert.Equal(("good=1", "ProgressDeadlineExceeded"), (Sizes(), Progress));
    }

    [Fact]
    public void An_apps_template_is_reverted()
    {
        FailRollout("RollingUpdate", AppLabels.App);
        Assert.Equal(("good", "good=1", "NewReplicaSetAvailable"), (Image(), Sizes(), Progress));
    }

    private static string SetImage(string image) =>
        "patch deployments d {'spec':{'template':{'spec':{'containers':[{'name':'c','image':'" + image + "'}]}}}}";

    private void FailRollout(string strategy, string label = "tier")
    {
        var create = $"create deployments {{'metadata':{{'name':'d','labels':{{'{label}':'a'}},'annotations':"
            + $"{{'{Revisions.RollbackOnFailure}':'true'}}}},'spec':{{'strategy':{{'type':'{strategy}'}},"
            + "'progressDeadlineSeconds':3,'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{'labels':"
            + "{'a':'b'}},'spec':{'nodeName':'manual','containers':[{'name':'c','image':'good'}]}}}}";
        Run(create, "run all", SetImage("broken"), "gone all", "wait 4", "gone all", "run all");
    }

    private void Run(params string[] commands)
    {
        foreach (var command in commands) _stage.Run(command.Replace('\'', '"'));
    }

    private string? Image() => Stored.Spec.Template.Spec.Containers[0].Image;

    private string Sizes() => string.Join(' ', _stage.Api.All<ReplicaSet>().Where(set => set.Replicas > 0)
        .Select(set => $"{set.Spec.Template.Spec.Containers[0].Image}={set.Replicas}").Order());
}
