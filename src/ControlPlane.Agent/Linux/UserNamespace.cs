using System.Globalization;

namespace ControlPlane.Agent.Linux;

/// <summary>The user namespace of this process.</summary>
internal static class UserNamespace
{
    /// <summary>The host UID and GID that root maps to, if root is the only mapped user. Otherwise null.</summary>
    public static (uint User, uint Group)? Owner { get; } =
        OnlyIdIn("uid_map") is { } user && OnlyIdIn("gid_map") is { } group ? (user, group) : null;

    /// <summary>
    /// Whether the agent is an unprivileged process that is root in a user namespace. It can mount, but has a single
    /// UID, no cgroups and no control over the host's network.
    /// </summary>
    public static bool IsRootless => Owner is not null;

    private static uint? OnlyIdIn(string map) => File.Exists($"/proc/self/{map}")
        && File.ReadAllText($"/proc/self/{map}").Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries)
            is ["0", var outer, "1"] ? uint.Parse(outer, CultureInfo.InvariantCulture) : null;
}
