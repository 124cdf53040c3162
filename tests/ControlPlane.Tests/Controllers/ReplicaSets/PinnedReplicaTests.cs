using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Controllers.ReplicaSets;
using ControlPlane.Tests.Agent.Runtimes;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.ReplicaSets;

public sealed class PinnedReplicaTests
{
    [Theory]
    [InlineData("full", new[] { 0, 1, 2, 4, 8 })]
    [InlineData("", new[] { 0, 1, 2, 3, 4, 5, 6, 7, 8 })]
    public void Only_pods_that_fail_on_a_fixed_node_are_replaced_with_a_backoff(string node, int[] expectedSeconds)
    {
        var api = new TestApi();
        var set = api.Create(ReplicaSet.Resource, RuntimeNode.Parse($$"""
            metadata: {name: s, namespace: default}
            spec:
              selector: {matchLabels: {a: b} }
              template: {metadata: {labels: {a: b} }, spec: {nodeName: '{{node}}', containers: [{name: c, image: i}]} }
            """)).As<ReplicaSet>();
        var objects = new List<IResource> { set };
        var seconds = new List<int>();
        for (var second = 0; second < 9; second++)
        {
            var now = set.Metadata.CreationTimestamp.AddSeconds(second);
            var plan = new ReplicaSetReconciler().Reconcile(set, World.Of([.. objects]).At(now));
            foreach (var create in plan.Steps.OfType<PlanStep.Create>())
            {
                var pod = api.Create(Pod.Resource, create.Document).As<Pod>();
                objects.Add(pod with
                {
                    Metadata = pod.Metadata with { CreationTimestamp = now },
                    Status = new() { Phase = "Failed" },
                });
                seconds.Add(second);
            }
        }

        Assert.Equal(expectedSeconds, seconds);
    }
}
