using System.Text;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Benchmarks.Schedulers;

/// <summary>Builds nodes and pods as the scheduling loop receives them from its watches.</summary>
internal static class SampleCluster
{
    public const int PodsPerNode = 8;

    public static ClusterState Of(int nodeCount, bool isFull)
    {
        var state = new ClusterState();
        state.Apply(new(null, Make(Namespace.Resource, null, "ns", """{"metadata":{"name":"ns"}}""")));
        for (var node = 0; node < nodeCount; node++)
        {
            state.Apply(new(null, Make(Node.Resource, null, $"n{node}", $$"""
                {
                  "metadata": {"name": "n{{node}}"},
                  "status": {
                    "allocatable": {"cpu": "{{PodsPerNode}}", "memory": "64Gi", "pods": "110"},
                    "conditions": [{"type": "Ready", "status": "True"}]
                  }
                }
                """)));
            for (var pod = 0; isFull && pod < PodsPerNode; pod++)
            {
                state.Apply(new(null, NewPod($"low-{node}-{pod}", 1, 0, $"\"nodeName\": \"n{node}\",")));
            }
        }

        state.Refresh();
        return state;
    }

    public static ResourceObject NewPod(string name, int cores, int priority, string more) =>
        Make(Pod.Resource, "ns", name, $$"""
            {
              "metadata": {"name": "{{name}}", "namespace": "ns", "creationTimestamp": "2026-01-01T00:00:00Z"},
              "spec": {
                "priority": {{priority}}, {{more}}
                "containers": [{"name": "c", "resources": {"requests": {"cpu": "{{cores}}", "memory": "1Gi"} } }]
              },
              "status": {"phase": "Pending"}
            }
            """);

    public static ResourceObject Make(ResourceDescriptor resource, string? @namespace, string name, string json) =>
        new(resource, @namespace, name, $"{resource.Kind}/{name}", 1, Encoding.UTF8.GetBytes(json));
}
