using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Controllers.Deployments;

public sealed class StopFirstTests
{
    private readonly ControllerStage _stage = new();

    public StopFirstTests()
    {
        _stage.Run("""
            create deployments {"metadata": {"name": "d", "annotations": {"controlplane.dev/stop-first": "true"}},
              "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "d"}}, "template": {
                "metadata": {"labels": {"app": "d"}},
                "spec": {"nodeName": "n", "containers": [{"name": "c", "image": "one"}]}}}}
            """);
        _stage.Run("run all");
    }

    private string Pods => string.Join(' ', _stage.Api.All<Pod>()
        .Select(pod => pod.Spec.Containers[0].Image + (pod.Metadata.IsBeingDeleted ? "-stopping" : "")).Order());

    [Fact]
    public void No_pod_starts_until_the_old_ones_have_exited_whatever_an_autoscaler_writes()
    {
        Change("two", replicas: 4);
        Assert.Equal("one-stopping one-stopping", Pods);
        _stage.Run("""patch deployments d {"spec": {"replicas": 3}}""");
        _stage.Run("gone one");
        Assert.Equal("one-stopping", Pods);
        _stage.Run("gone all");
        Assert.Equal("two two two", Pods);
    }

    [Fact]
    public void A_revert_waits_for_the_pods_of_the_failed_template()
    {
        Change("two", replicas: 2);
        _stage.Run("gone all");
        Change("one", replicas: 2);
        Assert.Equal("two-stopping two-stopping", Pods);
        _stage.Run("gone all");
        Assert.Equal("one one", Pods);
    }

    [Fact]
    public void The_pods_of_a_lost_node_are_given_up_after_their_grace_period()
    {
        Change("two", replicas: 1);
        _stage.Run("wait 44");
        Assert.Equal("one-stopping one-stopping", Pods);
        _stage.Run("wait 1");
        Assert.Equal("one-stopping one-stopping two", Pods);
    }

    private void Change(string image, int replicas) => _stage.Run($$"""
        patch deployments d {"spec": {"replicas": {{replicas}},
          "template": {"spec": {"containers": [{"name": "c", "image": "{{image}}"}]} } } }
        """);
}
