using System.Collections.Immutable;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>
/// The paths in <c>/proc</c> and <c>/sys</c> that are read-only or masked in unprivileged containers.
/// </summary>
internal static class ProtectedPaths
{
    public static readonly ImmutableArray<string> ReadOnly =
        ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"];

    public static readonly ImmutableArray<string> MaskedFiles =
        ["/proc/kcore", "/proc/keys", "/proc/timer_list", "/proc/latency_stats", "/proc/sched_debug"];

    public static readonly ImmutableArray<string> MaskedDirectories = ["/proc/acpi", "/proc/scsi", "/sys/firmware"];
}
