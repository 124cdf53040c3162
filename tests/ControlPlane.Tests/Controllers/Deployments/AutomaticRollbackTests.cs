using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Views;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.Controllers.Deployments;

public sealed class AutomaticRollbackTests
{
    private readonly ControllerStage _stage = new();

    private Deployment Stored => _stage.Api.Find<Deployment>("ns", "d")!;

    private string? Progress => Stored.Status.Conditions.Find("Progressing")!.Reason;

    [Theory]
    [Trait("FeatureOn", "keep-template")]
    [InlineData("RollingUpdate")]
    [InlineData("Recreate")]
    public void The_good_revision_runs_through_scaling_until_the_template_changes(string strategy)
    {
        FailRollout(strategy, isEnabled: true);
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
        FailRollout("RollingUpdate", isEnabled: true);
        Run(SetImage("worse"), "wait 4", "gone all");

        Run(SetImage("broken"), "wait 2");
        Assert.Equal(("broken=1 good=1", "ReplicaSetUpdated"), (Sizes(), Progress));
        Run("wait 2");
        Assert.Equal(("good=1", "ProgressDeadlineExceeded"), (Sizes(), Progress));
    }

    [Theory]
    [Trait("FeatureOff", "keep-template")]
    [InlineData(false, "tier")]
    [InlineData(true, AppLabels.App)]
    public void Without_the_feature_and_for_an_app_the_template_is_reverted(bool isEnabled, string label)
    {
        FailRollout("RollingUpdate", isEnabled, label);
        Assert.Equal(("good", "good=1", "NewReplicaSetAvailable"), (Image(), Sizes(), Progress));
    }

    private static string SetImage(string image) =>
        "patch deployments d {'spec':{'template':{'spec':{'containers':[{'name':'c','image':'" + image + "'}]}}}}";

    private void FailRollout(string strategy, bool isEnabled, string label = "tier")
    {
        _stage.Api.Create(Namespace.Resource, TestPipeline.Parse("metadata: {name: kube-system}"));
        _stage.Api.Create(ConfigMap.Resource, TestPipeline.Parse(
            $"metadata: {{name: {ClusterFeature.Key.Name}, namespace: kube-system}}, "
            + $"data: {{keep-template: '{(isEnabled ? "true" : "false")}'}}"));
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
