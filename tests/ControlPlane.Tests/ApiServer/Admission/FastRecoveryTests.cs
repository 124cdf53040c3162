using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.ApiServer.Admission;
using ControlPlane.Client.Yaml;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class FastRecoveryTests
{
    [Theory]
    [InlineData("ReplicaSet", "emptyDir", 15)]
    [InlineData("ReplicationController", "secret", 15)]
    [InlineData("ReplicaSet", "persistentVolumeClaim", 300)]
    [InlineData("ReplicaSet", "hostPath", 300)]
    [InlineData("StatefulSet", "emptyDir", 300)]
    [InlineData("Job", "emptyDir", 300)]
    public void Only_replicas_without_persistent_data_leave_early(string owner, string volume, int seconds) =>
        Assert.Equal(
            seconds, FastRecovery.TolerationSeconds(PodOf(owner, volume), new() { AllowsFastRecovery = true }));

    [Fact]
    public void A_configured_toleration_applies_to_stateless_pods_too() =>
        Assert.Equal(90, FastRecovery.TolerationSeconds(PodOf(), new() { UnreachableTolerationSeconds = 90 }));

    [Theory]
    [InlineData("{type: RollingUpdate}", 15)]
    [InlineData("{type: Recreate}", 300)]
    [InlineData("{rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}", 300)]
    [InlineData("{rollingUpdate: {maxSurge: 0%, maxUnavailable: 1}}", 300)]
    public void The_pods_of_a_deployment_that_must_not_run_twice_keep_the_long_toleration(string strategy, int seconds)
    {
        var api = new TestApi();
        const string spec = "containers: [{name: main, image: web}]";
        const string template =
            $"selector: {{matchLabels: {{a: b}} }}, template: {{metadata: {{labels: {{a: b}} }}, spec: {{{spec}}} }}";
        var deployment = Create(Deployment.Resource, null, $"strategy: {strategy}, {template}");
        var pod = Create(Pod.Resource, Create(ReplicaSet.Resource, deployment, template), spec).ToDocument();
        Assert.Equal(seconds, FastRecovery.TolerationSeconds(pod, new() { AllowsFastRecovery = true }));

        ResourceObject Create(ResourceDescriptor resource, ResourceObject? owner, string fields)
        {
            var owners = owner is null ? "" : $"{{apiVersion: apps/v1, kind: {owner.Resource.Kind.Kind}, name: web, "
                + $"uid: {owner.Uid}, controller: true}}";
            return api.Create(resource, YamlDocuments.Read(
                $"metadata: {{name: web, namespace: default, ownerReferences: [{owners}]}}\nspec: {{{fields}}}",
                "test")[0].Root.AsObject());
        }
    }

    internal static JsonObject PodOf(string owner = "ReplicaSet", string volume = "emptyDir") => JsonNode.Parse($$"""
        {
          "metadata": {"ownerReferences": [{"kind": "{{owner}}", "controller": true}]},
          "spec": {"volumes": [{"name": "v", "{{volume}}": {} }]}
        }
        """)!.AsObject();
}
