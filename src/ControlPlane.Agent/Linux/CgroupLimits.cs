namespace ControlPlane.Agent.Linux;

/// <summary>The resource settings of one container's cgroup, in the units of cgroup v1 and CRI.</summary>
/// <param name="MemoryBytes">0: unlimited.</param>
/// <param name="CpuQuotaMicroseconds">CPU time in each <see cref="PeriodMicroseconds"/>. 0: unlimited.</param>
/// <param name="CpuShares">The weight among containers that compete for CPU; 1024 for a request of one CPU.</param>
internal sealed record CgroupLimits(long MemoryBytes, long CpuQuotaMicroseconds, long CpuShares)
{
    /// <summary>The CFS period, as in Kubernetes.</summary>
    public const long PeriodMicroseconds = 100_000;

    // The kernel's ranges.
    private const long QuotaMinMicroseconds = 1_000, SharesMin = 2, SharesMax = 262_144, WeightMax = 10_000;

    /// <summary><see cref="CpuShares"/> as cgroup v2's <c>cpu.weight</c>, by the kubelet's formula.</summary>
    public long CpuWeight => 1 + (CpuShares - SharesMin) * (WeightMax - 1) / (SharesMax - SharesMin);

    public bool HasLimit => MemoryBytes > 0 || CpuQuotaMicroseconds > 0;

    /// <summary>Converts a container's resources. 0 means that one is not set.</summary>
    public static CgroupLimits Of(long memoryLimitBytes, long cpuLimitMilli, long cpuRequestMilli)
    {
        // More than the machine has is no limit, and the kernel rejects very large numbers.
        var quota = Math.Min(cpuLimitMilli, Environment.ProcessorCount * 1000L) * PeriodMicroseconds / 1000;
        return new(memoryLimitBytes, cpuLimitMilli == 0 ? 0 : Math.Max(QuotaMinMicroseconds, quota),
            Math.Clamp(Math.Min(cpuRequestMilli, int.MaxValue) * 1024 / 1000, SharesMin, SharesMax));
    }
}
