using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Layers;

/// <summary>The rights of this process when it unpacks layers.</summary>
internal static class LayerPrivileges
{
    /// <summary>True for a rootless agent, and for <c>image load</c> by its user. Such a process cannot set other
    /// owners, make devices or write <c>trusted.*</c> attributes, so its layers need overlayfs's
    /// <c>userxattr</c>.</summary>
    public static bool IsRootless => !Environment.IsPrivilegedProcess || UserNamespace.IsRootless;
}
