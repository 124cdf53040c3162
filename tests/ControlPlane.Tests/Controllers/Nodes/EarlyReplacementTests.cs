using System.Text.Json;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Yaml;
using ControlPlane.Controllers.ReplicaSets;

namespace ControlPlane.Tests.Controllers.Nodes;

public sealed class EarlyReplacementTests
{
    private const string Limited =
        "tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, tolerationSeconds: 15}]";

    [Theory]
    [InlineData(1, "unresponsive", "", Limited + ", volumes: [{name: v, emptyDir: {}}]", "")]
    [InlineData(0, "disconnected", "", Limited, "")]
    [InlineData(0, "unresponsive", Limited, Limited, "")]
    [InlineData(0, "unresponsive", "nodeName: lost", Limited, "")]
    [InlineData(0, "unresponsive", "", "tolerations: [{operator: Exists, effect: NoExecute}]", "")]
    [InlineData(0, "unresponsive", "", "tolerations: [{operator: Exists, effect: NoSchedule}]", "")]
    [InlineData(0, "unresponsive", "", "volumes: [{name: v, persistentVolumeClaim: {claimName: c}}]", "")]
    [InlineData(0, "unresponsive", "", "volumes: [{name: v, iscsi: {lun: 1}}]", "")]
    [InlineData(0, "unresponsive", "", Limited, "controlplane.dev/singleton: 'true'")]
    public void Only_a_stateless_pod_of_an_unresponsive_node_gets_a_replacement_and_it_is_not_deleted(
        int createdCount, string silence, string template, string spec, string annotations)
    {
        var set = Parse<ReplicaSet>($$"""
            metadata: {name: web, namespace: ns, uid: set}
            spec:
              selector: {matchLabels: {app: web} }
              template: {metadata: {labels: {app: web} }, spec: { {{template}} } }
            """);
        var pod = Parse<Pod>($$"""
            metadata:
              name: old
              namespace: ns
              labels: {app: web}
              annotations: { {{annotations}} }
              ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web, uid: set, controller: true}]
            spec: {nodeName: lost, {{spec}} }
            """);
        var node = Parse<Node>($$"""
            metadata: {name: lost}
            spec: {taints: [{key: controlplane.dev/silent, value: {{silence}}, effect: NoSchedule}]}
            """);
        var steps = new ReplicaSetReconciler().Reconcile(set, World.Of(set, pod, node)).Steps;
        Assert.Equal(createdCount, steps.OfType<PlanStep.Create>().Count());
        Assert.Empty(steps.OfType<PlanStep.Delete>());
    }

    private static T Parse<T>(string yaml) where T : class, IResource<T> =>
        YamlDocuments.Read(yaml, "test")[0].Root.Deserialize(T.TypeInfo)!;
}
