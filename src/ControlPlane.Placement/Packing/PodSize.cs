namespace ControlPlane.Placement.Packing;

/// <summary>A bucket of non-GPU pods with similar CPU and memory requests.</summary>
/// <param name="cpuMilli">The request of the first pod in the bucket.</param>
internal sealed class PodSize(int cpuMilli, int memoryMib) : ICountedPod
{
    public int CpuMilli => cpuMilli;

    public int MemoryMib => memoryMib;

    public int RunningCount { get; set; }

    public double SeenCount { get; set; }
}
