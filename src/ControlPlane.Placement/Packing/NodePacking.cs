using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Packing;

/// <summary>
/// Chooses nodes so that the leftover capacity stays usable by the typical pod mix, which it learns from arriving pods.
/// Not thread-safe.
/// </summary>
public sealed class NodePacking(NodeTable table)
{
    /// <summary>The node label that holds the GPU model.</summary>
    public const string ModelLabel = "nvidia.com/gpu.product";

    /// <summary>The packing for nodes with GPUs.</summary>
    internal GpuPacking Gpus { get; } = new(table);

    /// <summary>The packing for nodes without GPUs.</summary>
    internal CpuPacking CpuOnly { get; } = new(table);

    /// <summary>Records an arriving pod in the mix.</summary>
    /// <param name="eligible">A bitmap of the nodes that it can use.</param>
    internal void RecordArrival(PodShape pod, ReadOnlySpan<byte> eligible)
    {
        Gpus.RecordArrival(pod, eligible);
        CpuOnly.RecordArrival(pod);
    }
}
