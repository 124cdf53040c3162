using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Images.Layers;

/// <summary>The privileges that this process has for unpacking layers.</summary>
internal static class LayerPrivileges
{
    /// <summary>
    /// True for a rootless agent, and for <c>image load</c> run by its user. Such a process cannot change owners,
    /// create devices or set <c>trusted.*</c> attributes, so its layers need the overlayfs option <c>userxattr</c>.
    /// </summary>
    public static bool IsRootless => !Environment.IsPrivilegedProcess || UserNamespace.IsRootless;
}
