using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Health.Objects;

/// <summary>The state of a node and the share of it that pods request.</summary>
/// <param name="PodCount">The number of unfinished pods.</param>
internal sealed record NodeUse(
    bool IsReady, bool IsCordoned, ComputeAmounts Requested, ComputeAmounts Allocatable, int PodCount)
{
    /// <summary>The requests of its revocable pods, which <see cref="Requested"/> excludes.</summary>
    public ComputeAmounts Reclaimed { get; private init; }

    /// <summary>The requested fraction of the node's CPU, from 0 to 1.</summary>
    public double CpuPart => ComputeResource.Cpu.PartOf(Requested, Allocatable);

    /// <summary>A symbol that conveys the same state as the color, for accessibility.</summary>
    public string Mark => this switch
    {
        { IsReady: false } => "✕",
        { IsCordoned: true } => "–",
        { PodCount: 0 } => "",
        _ => $"{PodCount}",
    };

    public string State => this switch
    {
        { IsReady: false } => "not ready",
        { IsCordoned: true } => "cordoned",
        _ => "ready",
    };

    public string Words => $"{State}, {Plural.Of(PodCount, "pod")}, {CpuPart * 100:0}% of its CPU requested";

    public static NodeUse Of(Node node, IEnumerable<ClusterItem> pods)
    {
        ComputeAmounts requested = default;
        ComputeAmounts reclaimed = default;
        var count = 0;
        foreach (var pod in pods)
        {
            count++;
            if (pod.IsRevocable) reclaimed += pod.Requests;
            else requested += pod.Requests;
        }

        return new(node.IsReady, node.Spec.Unschedulable, requested, ComputeAmounts.Of(node.Status.Allocatable), count)
        {
            Reclaimed = reclaimed,
        };
    }

    public static string ZoneOf(Node node) =>
        node.Metadata.Labels?.GetValueOrDefault("topology.kubernetes.io/zone") ?? "";
}
