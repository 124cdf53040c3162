namespace ControlPlane.Agent.Linux;

/// <summary>
/// Applies <c>fsGroup</c> to a volume, including files created in it later. Never follows symlinks, even if a running
/// container swaps one in. Does nothing without root, since all containers then run as the agent's user.
/// </summary>
internal static class VolumeOwnership
{
    private const int TypeBits = 0xf000, DirectoryType = 0x4000, RegularType = 0x8000;
    private const int GroupRead = 0x20, GroupWrite = 0x10, GroupExecute = 0x8, SetGid = 0x400;

    // Each level holds one open descriptor. Deeper files are left unchanged.
    private const int DepthMax = 256;

    /// <summary>
    /// Grants the group read and write access, unless the root directory already matches (<c>OnRootMismatch</c>).
    /// </summary>
    /// <exception cref="IOException">The file system rejected the change.</exception>
    public static void ApplyOnRootMismatch(string directory, long group) => Apply(
        FileSyscalls.Open(directory, FileSyscalls.PathOnly), group, GroupRead | GroupWrite, 0, skipsIfDone: true);

    /// <summary>Grants the group read and write access unconditionally (<c>fsGroupChangePolicy: Always</c>).</summary>
    /// <exception cref="IOException">The file system rejected the change.</exception>
    public static void ApplyAlways(string directory, long group) => Apply(
        FileSyscalls.Open(directory, FileSyscalls.PathOnly), group, GroupRead | GroupWrite, 0, skipsIfDone: false);

    /// <summary>Grants the group read access.</summary>
    /// <exception cref="IOException">The file system rejected the change.</exception>
    public static void ApplyReadOnly(string directory, long group) =>
        Apply(FileSyscalls.Open(directory, FileSyscalls.PathOnly), group, GroupRead, 0, skipsIfDone: false);

    /// <param name="file">Closed by this call. Negative if the file was removed concurrently.</param>
    private static void Apply(int file, long group, int permissions, int depth, bool skipsIfDone)
    {
        if (file == -Native.ErrNoSuchFile) return;
        if (file < 0) throw new IOException($"open a file for fsGroup {group}: {FileSyscalls.ErrorMessage(file)}");
        try
        {
            if (!Environment.IsPrivilegedProcess || UserNamespace.IsRootless) return;
            if (FileSyscalls.OwnerOf(file) is not var (user, before, mode)
                || (mode & TypeBits) is not (DirectoryType or RegularType)) return;
            var isDirectory = (mode & TypeBits) == DirectoryType;
            // Clear setgid on files, so that an executable does not run as the new group.
            var wanted = isDirectory ? mode | permissions | GroupExecute | SetGid : mode & ~SetGid | permissions;
            if (skipsIfDone && before == group && mode == wanted) return;
            foreach (var name in isDirectory && depth < DepthMax ? RecursiveDelete.NamesIn(file) : [])
            {
                var inner = FileSyscalls.OpenAt(file, name, FileSyscalls.PathOnly | FileSyscalls.NoFollow);
                Apply(inner, group, permissions, depth + 1, skipsIfDone: false);
            }

            // Change the directory last, so that a walk interrupted by a crash is repeated.
            var path = $"/proc/self/fd/{file}";
            if (Native.ChangeOwner(path, (uint)user, (uint)group) != 0)
            {
                throw new IOException($"cannot apply fsGroup {group} on this volume's file system; remove fsGroup");
            }

            File.SetUnixFileMode(path, (UnixFileMode)(wanted & ~TypeBits));
        }
        finally
        {
            _ = Native.Close(file);
        }
    }
}
