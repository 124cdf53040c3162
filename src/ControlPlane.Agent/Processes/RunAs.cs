using System.Globalization;
using ControlPlane.Agent.Environments;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Processes;

/// <summary>The user and group of a container's program, when it is not the agent's own.</summary>
internal sealed record RunAs(uint User, uint Group, IReadOnlyList<uint> Groups)
{
    private const string Switcher = "/usr/bin/setpriv";

    /// <summary>The user and group that <c>securityContext</c> asks for; the container's own wins over the pod's. Null:
    /// as the agent.</summary>
    /// <exception cref="ConfigurationMissingException">It cannot be had here.</exception>
    public static RunAs? Of(Pod pod, Container container)
    {
        var user = container.SecurityContext?.RunAsUser ?? pod.Spec.SecurityContext?.RunAsUser;
        var group = container.SecurityContext?.RunAsGroup ?? pod.Spec.SecurityContext?.RunAsGroup;
        var own = UserNamespace.Owner?.User ?? Native.EffectiveUserId();
        RequireAllowed(pod, container, user ?? own);

        // In a nested user namespace the agent's only UID appears as the wanted one, by default the real one.
        if (UserNamespace.Owner is { } owner) return new((uint)(user ?? own), (uint)(group ?? owner.Group), []);
        if (user is null && group is null || (own == user && group is null)) return null;
        if (own != 0 || !File.Exists(Switcher))
        {
            var why = own == 0
                ? $"{Switcher} (util-linux) is missing on the node"
                : $"the agent itself runs as user {own}; start it as root";
            throw new ConfigurationMissingException(
                $"container {container.Name} asks for another user or group than the agent's, but {why}");
        }

        var wanted = (uint)(user ?? own);
        return new(wanted, (uint)(group ?? GroupOf(wanted)), [.. GroupsOf(pod)]);
    }

    /// <summary>The groups that all containers of a pod have besides their own.</summary>
    public static IEnumerable<uint> GroupsOf(Pod pod) => (pod.Spec.SecurityContext?.SupplementalGroups ?? [])
        .Append(pod.Spec.SecurityContext?.FsGroup ?? -1)
        .Where(group => group is >= 0 and <= int.MaxValue).Select(group => (uint)group).Distinct();

    /// <summary>Keeps <c>runAsNonRoot</c>, in a kubelet's words.</summary>
    /// <param name="user">The user that the container would have. Null: only its name is known.</param>
    /// <exception cref="ConfigurationMissingException">It is root, or may be.</exception>
    public static void RequireAllowed(Pod pod, Container container, long? user)
    {
        var (own, shared) = (container.SecurityContext, pod.Spec.SecurityContext);
        if ((own?.RunAsNonRoot ?? shared?.RunAsNonRoot) != true || user > 0) return;
        var why = user is null ? "container has runAsNonRoot and image has non-numeric user; set runAsUser"
            : (own?.RunAsUser ?? shared?.RunAsUser) == 0 ? "container's runAsUser breaks non-root policy"
            : "container has runAsNonRoot and image will run as root";
        throw new ConfigurationMissingException($"{why} (pod: \"{pod.Metadata.Name}_{pod.Metadata.Namespace}"
            + $"({pod.Metadata.Uid})\", container: {container.Name})");
    }

    /// <summary>The words to put before the program's own command line.</summary>
    public IReadOnlyList<string> Prefix => UserNamespace.IsRootless
        ? [Shim.UnsharePath ?? "unshare", "--user", $"--map-user={User}", $"--map-group={Group}", "--"] : SwitchPrefix;

    private IReadOnlyList<string> SwitchPrefix =>
    [
        Switcher,
        string.Create(CultureInfo.InvariantCulture, $"--reuid={User}"),
        string.Create(CultureInfo.InvariantCulture, $"--regid={Group}"),
        Groups.Count == 0 ? "--clear-groups" : $"--groups={string.Join(',', Groups)}",
        "--",
    ];

    // As at a login; a user that the machine does not know has a group of the same number.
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
