using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Plugins;

/// <summary>
/// A service of the node that pods reach by mounting a well-known directory. A pod that mounts it in vain would become
/// ready and do nothing, so it gets a warning.
/// </summary>
/// <param name="Standard">The directory that charts assume.</param>
/// <param name="Entries">The interface's subdirectories.</param>
/// <param name="ServedAt">What this node has in place of <paramref name="Standard"/>. Null if it has nothing.</param>
/// <param name="Flag">The agent's flag that sets <paramref name="ServedAt"/>.</param>
internal sealed record NodeInterface(string Name, string Standard, string[] Entries, string? ServedAt, string Flag)
{
    public static NodeInterface Csi(string? servedAt) => new(
        "CSI drivers", KubeletDirectory.Standard, ["plugins_registry", "plugins", "pods"], servedAt, "--kubelet-dir");

    public static NodeInterface Devices(string? servedAt) =>
        new("device plug-ins", KubeletDirectory.Standard, ["device-plugins"], servedAt, "--kubelet-dir");

    public static NodeInterface Logs(string? servedAt) =>
        new("container log files", "/var/log", ["pods", "containers"], servedAt, "--log-dir");

    /// <summary>Returns the warning for a <c>hostPath</c>, or null.</summary>
    public string? WarningFor(string hostPath)
    {
        var path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(hostPath, "/"));
        var isMeant = path == Standard || Entries.Any(entry => MountTable.Contains($"{Standard}/{entry}", path));
        if (!isMeant || ServedAt == Standard) return null;
        var remedy = $"start the agent as root with {Flag} {Standard}";
        if (ServedAt is null) return $"hostPath {path}: this node does not serve {Name}; {remedy}";
        return $"hostPath {path}: this node serves {Name} in {ServedAt}; mount {ServedAt}{path[Standard.Length..]}, "
            + $"or {remedy}";
    }
}
