namespace ControlPlane.Agent.Linux;

/// <summary>The resource settings of one container's cgroup, in the units of cgroup v1 and CRI.</summary>
/// <param name="MemoryBytes">The memory limit, or 0 for none.</param>
/// <param name="CpuQuotaMicroseconds">The CPU time per <see cref="PeriodMicroseconds"/>, or 0 for no limit.</param>
/// <param name="CpuShares">The relative weight under CPU contention: 1024 per requested CPU.</param>
internal sealed record CgroupLimits(long MemoryBytes, long CpuQuotaMicroseconds, long CpuShares)
{
    /// <summary>The CFS period, as in Kubernetes.</summary>
    public const long PeriodMicroseconds = 100_000;

    // The kernel's ranges.
    private const long QuotaMinMicroseconds = 1_000, SharesMin = 2, SharesMax = 262_144, WeightMax = 10_000;

    /// <summary><see cref="CpuShares"/> as cgroup v2's <c>cpu.weight</c>, by the kubelet's formula.</summary>
    public long CpuWeight => 1 + (CpuShares - SharesMin) * (WeightMax - 1) / (SharesMax - SharesMin);

    /// <summary>The memory that the kernel reclaims last, or 0 for none. Only cgroup v2 supports it.</summary>
    public long ProtectedMemoryBytes { get; init; }

    public bool HasLimit => MemoryBytes > 0 || CpuQuotaMicroseconds > 0;

    /// <summary>Converts a container's resources. Pass 0 for an unset value.</summary>
    public static CgroupLimits Of(long memoryLimitBytes, long cpuLimitMilli, long cpuRequestMilli)
    {
        // Cap at the host's CPU count: a higher quota has no effect, and the kernel rejects very large ones.
        var quota = Math.Min(cpuLimitMilli, Environment.ProcessorCount * 1000L) * PeriodMicroseconds / 1000;
        return new(memoryLimitBytes, cpuLimitMilli == 0 ? 0 : Math.Max(QuotaMinMicroseconds, quota),
            Math.Clamp(Math.Min(cpuRequestMilli, int.MaxValue) * 1024 / 1000, SharesMin, SharesMax));
    }
}
