using System.Collections.Immutable;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>
/// The paths in <c>/proc</c> and <c>/sys</c> that are read-only or masked in unprivileged containers. They are the
/// kubelet's.
/// </summary>
internal static class ProtectedPaths
{
    public static readonly ImmutableArray<string> ReadOnly =
        ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"];

    public static readonly ImmutableArray<string> MaskedFiles =
    [
        "/proc/interrupts", "/proc/kcore", "/proc/keys", "/proc/latency_stats", "/proc/sched_debug", "/proc/timer_list",
        "/proc/timer_stats",
    ];

    public static readonly ImmutableArray<string> MaskedDirectories =
    [
        "/proc/acpi", "/proc/asound", "/proc/scsi", "/sys/devices/virtual/powercap", "/sys/firmware",
        .. ThermalCounters(),
    ];

    // A side channel. Only some hosts have them.
    private static IEnumerable<string> ThermalCounters()
    {
        const string Processors = "/sys/devices/system/cpu";
        if (!Directory.Exists(Processors)) return [];
        return Directory.EnumerateDirectories(Processors, "cpu*").Select(cpu => $"{cpu}/thermal_throttle")
            .Where(Directory.Exists);
    }
}
