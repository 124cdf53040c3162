using System.Text.Json;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client.Yaml;
using ControlPlane.Controllers.ReplicaSets;
using ControlPlane.Controllers.Services;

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

    [Fact]
    public void When_the_node_returns_replacements_that_are_still_starting_are_the_surplus()
    {
        var set = Parse<ReplicaSet>("""
            metadata: {name: web, namespace: ns, uid: set}
            spec: {replicas: 2, selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}}}
            """);
        var node = Parse<Node>("{metadata: {name: back}, status: {conditions: [{type: Ready, status: 'True'}]}}");
        var world = World.Of(
            set, node, PodOn("back", "old-1"), PodOn("back", "old-2"), PodOn("a", "new-1"), PodOn("b", "new-2"));
        var deleted = new ReplicaSetReconciler().Reconcile(set, world).Steps.OfType<PlanStep.Delete>();
        Assert.Equal(["new-1", "new-2"], deleted.Select(step => step.Key.Name).Order());

        static Pod PodOn(string node, string name) => Parse<Pod>($$"""
            metadata:
              name: {{name}}
              namespace: ns
              labels: {app: web}
              ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web, uid: set, controller: true}]
            spec: {nodeName: {{node}} }
            status: {phase: Running, conditions: [{type: ContainersReady, status: '{{node == "back"}}'}]}
            """);
    }

    [Theory]
    [InlineData("True", "", "False", "10.0.0.1")]
    [InlineData("True", "", "True", "10.0.0.2")]
    [InlineData("Unknown", "", "False", "")]
    [InlineData("True", "ContainersNotReady", "False", "")]
    public void A_last_endpoint_stays_until_a_replacement_is_ready_or_the_grace_period_ends(
        string nodeReady, string reason, string replacementReady, string expected)
    {
        var service = Parse<Service>("""
            metadata: {name: web, namespace: ns, uid: service}
            spec: {selector: {app: web}, clusterIP: 10.96.0.5, ports: [{port: 80}]}
            """);
        var node = Parse<Node>($$"""
            metadata: {name: lost}
            spec: {taints: [{key: controlplane.dev/silent, value: unresponsive, effect: NoSchedule}]}
            status: {conditions: [{type: Ready, status: '{{nodeReady}}'}]}
            """);
        var world = World.Of(
            service, node, PodOn("lost", "10.0.0.1", "False", reason), PodOn("a", "10.0.0.2", replacementReady, ""));
        var serving = new ServiceReconciler().Reconcile(service, world).Steps.OfType<PlanStep.Create>()
            .Where(step => step.Resource == EndpointSlice.Resource)
            .SelectMany(step => step.Document.Deserialize(EndpointSlice.TypeInfo)!.Endpoints)
            .Where(endpoint => endpoint.Conditions is { Ready: true, Serving: true });
        Assert.Equal(expected, string.Join(' ', serving.Select(endpoint => endpoint.Addresses[0])));

        static Pod PodOn(string node, string address, string ready, string reason) => Parse<Pod>($$"""
            metadata: {name: {{node}}, uid: {{node}}, namespace: ns, labels: {app: web} }
            spec: {nodeName: {{node}} }
            status: {podIP: {{address}}, conditions: [{type: Ready, status: '{{ready}}', reason: '{{reason}}'}]}
            """);
    }

    private static T Parse<T>(string yaml) where T : class, IResource<T> =>
        YamlDocuments.Read(yaml, "test")[0].Root.Deserialize(T.TypeInfo)!;
}
