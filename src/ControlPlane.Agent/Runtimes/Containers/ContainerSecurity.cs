using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>The security settings of a container's processes.</summary>
/// <param name="Capabilities">The capability bounding set, as a bit mask indexed by capability number.</param>
/// <param name="AllowsPrivilegeEscalation">Whether setuid binaries can gain privileges.</param>
/// <param name="HasSeccompFilter">Whether <see cref="SeccompFilter"/> is applied.</param>
internal sealed record ContainerSecurity(ulong Capabilities, bool AllowsPrivilegeEscalation, bool HasSeccompFilter)
{
    // Indexed by capability number.
    private static readonly string[] Names =
    [
        "CHOWN", "DAC_OVERRIDE", "DAC_READ_SEARCH", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP",
        "LINUX_IMMUTABLE", "NET_BIND_SERVICE", "NET_BROADCAST", "NET_ADMIN", "NET_RAW", "IPC_LOCK", "IPC_OWNER",
        "SYS_MODULE", "SYS_RAWIO", "SYS_CHROOT", "SYS_PTRACE", "SYS_PACCT", "SYS_ADMIN", "SYS_BOOT", "SYS_NICE",
        "SYS_RESOURCE", "SYS_TIME", "SYS_TTY_CONFIG", "MKNOD", "LEASE", "AUDIT_WRITE", "AUDIT_CONTROL", "SETFCAP",
        "MAC_OVERRIDE", "MAC_ADMIN", "SYSLOG", "WAKE_ALARM", "BLOCK_SUSPEND", "AUDIT_READ", "PERFMON", "BPF",
        "CHECKPOINT_RESTORE",
    ];

    /// <summary>
    /// Docker's default capabilities, without MKNOD, since no device cgroup restricts which devices can be used.
    /// </summary>
    public static ContainerSecurity Default { get; } = new(BitsOf(
    [
        "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP", "NET_BIND_SERVICE",
        "NET_RAW", "SYS_CHROOT", "AUDIT_WRITE", "SETFCAP",
    ]), AllowsPrivilegeEscalation: true, HasSeccompFilter: true);

    /// <summary>Whether the container has the host's devices and may change kernel settings.</summary>
    public bool IsPrivileged { get; init; }

    /// <exception cref="FormatException">
    /// The container requests an unknown capability or unsupported seccomp profile.
    /// </exception>
    public static ContainerSecurity Of(Pod pod, Container container)
    {
        var own = container.SecurityContext;
        if (own?.Privileged == true)
        {
            return new(
                ulong.MaxValue, AllowsPrivilegeEscalation: true, HasSeccompFilter: false)
            { IsPrivileged = true };
        }

        var profile = (own?.SeccompProfile ?? pod.Spec.SecurityContext?.SeccompProfile)?.Type;
        if (profile is not (null or "RuntimeDefault" or "Unconfined"))
        {
            throw new FormatException(
                $"securityContext.seccompProfile.type \"{profile}\" is unsupported; use RuntimeDefault or Unconfined");
        }

        var added = own?.Capabilities?.Add ?? [];
        var dropped = own?.Capabilities?.Drop ?? [];
        var before = added.Any(IsAll) ? ulong.MaxValue : Default.Capabilities;
        if (dropped.Any(IsAll)) before = 0;
        return new((before | BitsOf(added)) & ~BitsOf(dropped), own?.AllowPrivilegeEscalation != false,
            profile != "Unconfined");
    }

    /// <summary>
    /// Returns what the built-in runtime grants. It has no device cgroup, so MKNOD, which the <c>baseline</c> level
    /// admits, would open every disk of the node. With SYS_ADMIN a container can reach those anyway.
    /// </summary>
    public ContainerSecurity WithoutDeviceAccess() =>
        Has("SYS_ADMIN") ? this : this with { Capabilities = Capabilities & ~BitsOf(["MKNOD"]) };

    public IEnumerable<string> CapabilityNames => Names.Where(Has);

    public bool Has(string capability) => (Capabilities & BitsOf([capability])) != 0;

    private static bool IsAll(string name) => name.Equals("ALL", StringComparison.OrdinalIgnoreCase);

    private static ulong BitsOf(IEnumerable<string> names) => names.Where(name => !IsAll(name))
        .Aggregate(0ul, (bits, name) => bits | 1ul << NumberOf(name));

    private static int NumberOf(string name) =>
        Array.IndexOf(Names, name.ToUpperInvariant().Replace("CAP_", "")) is >= 0 and var number ? number
            : throw new FormatException(
                $"securityContext.capabilities: unknown capability \"{name}\"; use a name such as NET_ADMIN");
}
