namespace ControlPlane.Agent;

/// <summary>Keeps the host's other users out of the agent's directories that have tenants' data or names.</summary>
internal static class TenantDirectories
{
    private static readonly string[] Names =
        ["pods", "images", "volumes", "volume-records", "mounts", "log-exports", "network-cache"];

    /// <summary>Corrects the modes that an earlier release has left. The user's own entries stay as they are.</summary>
    public static void Protect(string data)
    {
        const UnixFileMode allowed = AtomicFile.OwnerOnly | UnixFileMode.UserExecute | UnixFileMode.SetGroup;
        foreach (var directory in Names.Select(name => new DirectoryInfo(Path.Combine(data, name))))
        {
            if (directory.Exists && (directory.UnixFileMode & ~allowed) != 0) directory.UnixFileMode &= allowed;
        }
    }
}
