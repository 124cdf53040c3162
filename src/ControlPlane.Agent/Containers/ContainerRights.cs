using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Containers;

/// <summary>The limits on what the programs of a container may ask of the kernel.</summary>
/// <param name="Capabilities">One bit for each capability that root has in the container, by its number.</param>
/// <param name="MayEscalate">Programs with the set-user bit gain their owner's rights.</param>
/// <param name="IsFiltered">The kernel refuses the calls of <see cref="CallFilter"/>.</param>
internal sealed record ContainerRights(ulong Capabilities, bool MayEscalate, bool IsFiltered)
{
    // In the order of their numbers.
    private static readonly string[] Names =
    [
        "CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP",
        "LINUX_IMMUTABLE", "NET_BIND_SERVICE", "NET_BROADCAST", "NET_ADMIN", "NET_RAW", "IPC_LOCK", "IPC_OWNER",
        "SYS_MODULE", "SYS_RAWIO", "SYS_CHROOT", "SYS_PTRACE", "SYS_PACCT", "SYS_ADMIN", "SYS_BOOT", "SYS_NICE",
        "SYS_RESOURCE", "SYS_TIME", "SYS_TTY_CONFIG", "MKNOD", "LEASE", "AUDIT_WRITE", "AUDIT_CONTROL", "SETFCAP",
        "MAC_OVERRIDE", "MAC_ADMIN", "SYSLOG", "WAKE_ALARM", "BLOCK_SUSPEND", "AUDIT_READ", "PERFMON", "BPF",
        "CHECKPOINT_RESTORE",
    ];

    /// <summary>Docker's capabilities, without the making of devices: nothing here limits which ones may be
    /// used.</summary>
    public static ContainerRights Usual { get; } = new(BitsOf(
    [
        "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP", "NET_BIND_SERVICE",
        "NET_RAW", "SYS_CHROOT", "AUDIT_WRITE", "SETFCAP",
    ]), MayEscalate: true, IsFiltered: true);

    /// <summary>The container has the machine's devices, and may change the kernel's settings.</summary>
    public bool IsPrivileged { get; init; }

    /// <exception cref="FormatException">The container asks for something that does not exist here.</exception>
    public static ContainerRights Of(Pod pod, Container container)
    {
        var own = container.SecurityContext;
        if (own?.Privileged == true)
        {
            return new(ulong.MaxValue, MayEscalate: true, IsFiltered: false) { IsPrivileged = true };
        }

        var profile = (own?.SeccompProfile ?? pod.Spec.SecurityContext?.SeccompProfile)?.Type;
        if (profile is not (null or "RuntimeDefault" or "Unconfined"))
        {
            throw new FormatException(
                $"securityContext.seccompProfile.type is \"{profile}\"; this agent has RuntimeDefault and Unconfined");
        }

        var (added, dropped) = (own?.Capabilities?.Add ?? [], own?.Capabilities?.Drop ?? []);
        var before = dropped.Any(IsAll) ? 0 : added.Any(IsAll) ? ulong.MaxValue : Usual.Capabilities;
        return new((before | BitsOf(added)) & ~BitsOf(dropped), own?.AllowPrivilegeEscalation != false,
            profile != "Unconfined");
    }

    public IEnumerable<string> CapabilityNames => Names.Where(Has);

    public bool Has(string capability) => (Capabilities & BitsOf([capability])) != 0;

    private static bool IsAll(string name) => name.Equals("ALL", StringComparison.OrdinalIgnoreCase);

    private static ulong BitsOf(IEnumerable<string> names) => names.Where(name => !IsAll(name))
        .Aggregate(0ul, (bits, name) => bits | 1ul << NumberOf(name));

    private static int NumberOf(string name) =>
        Array.IndexOf(Names, name.ToUpperInvariant().Replace("CAP_", "")) is >= 0 and var number ? number
            : throw new FormatException(
                $"securityContext.capabilities names \"{name}\", which Linux does not have; write one like NET_ADMIN");
}
