using System.Globalization;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>The user and groups of a host process, if they differ from the agent's.</summary>
internal sealed record RunAs(uint User, uint Group, IReadOnlyList<uint> Groups)
{
    private const string SetprivPath = "/usr/bin/setpriv";

    /// <summary>
    /// Returns the identity that <c>securityContext</c> requests, or null to use the agent's. Container settings
    /// override pod settings.
    /// </summary>
    /// <exception cref="ConfigurationMissingException">The agent cannot switch to it.</exception>
    public static RunAs? Of(Pod pod, Container container)
    {
        var user = container.SecurityContext?.RunAsUser ?? pod.Spec.SecurityContext?.RunAsUser;
        var group = container.SecurityContext?.RunAsGroup ?? pod.Spec.SecurityContext?.RunAsGroup;
        var own = UserNamespace.Owner?.User ?? Native.EffectiveUserId();
        RequireAllowed(pod, container, user ?? own);

        // A nested user namespace maps the agent's only UID to the requested one, by default the real UID.
        if (UserNamespace.Owner is { } owner) return new((uint)(user ?? own), (uint)(group ?? owner.Group), []);
        if (user is null && group is null || (own == user && group is null)) return null;
        if (own != 0 || !File.Exists(SetprivPath))
        {
            var why = own == 0
                ? $"{SetprivPath} (util-linux) is missing on the node"
                : $"the agent itself runs as user {own}; start it as root";
            throw new ConfigurationMissingException(
                $"container {container.Name} requests a user or group other than the agent's, but {why}");
        }

        var wanted = (uint)(user ?? own);
        return new(wanted, (uint)(group ?? GroupOf(wanted)), [.. GroupsOf(pod)]);
    }

    /// <summary>Returns the pod-level supplementary groups, including <c>fsGroup</c>.</summary>
    public static IEnumerable<uint> GroupsOf(Pod pod) => (pod.Spec.SecurityContext?.SupplementalGroups ?? [])
        .Append(pod.Spec.SecurityContext?.FsGroup ?? -1)
        .Where(group => group is >= 0 and <= int.MaxValue).Select(group => (uint)group).Distinct();

    /// <summary>Enforces <c>runAsNonRoot</c>, with the kubelet's messages.</summary>
    /// <param name="user">The container's UID, or null if only a user name is known.</param>
    /// <exception cref="ConfigurationMissingException">The user is root or cannot be verified.</exception>
    public static void RequireAllowed(Pod pod, Container container, long? user)
    {
        var own = container.SecurityContext;
        var shared = pod.Spec.SecurityContext;
        if ((own?.RunAsNonRoot ?? shared?.RunAsNonRoot) != true || user > 0) return;
        var why = (own?.RunAsUser ?? shared?.RunAsUser) switch
        {
            _ when user is null => "container has runAsNonRoot and image has non-numeric user; set runAsUser",
            0 => "container's runAsUser breaks non-root policy",
            _ => "container has runAsNonRoot and image will run as root",
        };
        throw new ConfigurationMissingException($"{why} (pod: \"{pod.Metadata.Name}_{pod.Metadata.Namespace}"
            + $"({pod.Metadata.Uid})\", container: {container.Name})");
    }

    /// <summary>The arguments to prepend to the command line in order to switch user.</summary>
    public IReadOnlyList<string> Prefix => UserNamespace.IsRootless
        ? [Shim.UnsharePath ?? "unshare", "--user", $"--map-user={User}", $"--map-group={Group}", "--"] : SwitchPrefix;

    private IReadOnlyList<string> SwitchPrefix =>
    [
        SetprivPath,
        string.Create(CultureInfo.InvariantCulture, $"--reuid={User}"),
        string.Create(CultureInfo.InvariantCulture, $"--regid={Group}"),
        Groups.Count == 0 ? "--clear-groups" : $"--groups={string.Join(',', Groups)}",
        "--",
    ];

    // Use the primary group from passwd, as login does. An unknown UID gets the same number as its GID.
    private static long GroupOf(uint user)
    {
        foreach (var line in File.ReadLines("/etc/passwd"))
        {
            var fields = line.Split(':');
            if (fields.Length > 3 && fields[2] == user.ToString(CultureInfo.InvariantCulture))
            {
                return long.Parse(fields[3], CultureInfo.InvariantCulture);
            }
        }

        return user;
    }
}
