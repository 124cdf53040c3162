namespace ControlPlane.Agent.Linux;

/// <summary>
/// Applies <c>fsGroup</c> to a volume, including files created in it later. Never follows symlinks, even if a running
/// container swaps one in. Does nothing without root, since all containers then run as the agent's user.
/// </summary>
internal static class FolderGroup
{
    private const int TypeBits = 0xf000, Folder = 0x4000, PlainFile = 0x8000;
    private const int GroupReads = 0x20, GroupWrites = 0x10, GroupEnters = 0x8, GroupIsInherited = 0x400;

    // Each level holds one open descriptor. Deeper files are left unchanged.
    private const int DepthMax = 256;

    /// <summary>
    /// Grants the group read and write access, unless the root directory already matches (<c>OnRootMismatch</c>).
    /// </summary>
    /// <exception cref="IOException">The file system rejected the change.</exception>
    public static void GiveOnce(string folder, long group) => Give(
        FileCalls.Open(folder, FileCalls.PathOnly), group, GroupReads | GroupWrites, 0, skipsIfDone: true);

    /// <summary>Grants the group read and write access unconditionally (<c>fsGroupChangePolicy: Always</c>).</summary>
    /// <exception cref="IOException">The file system rejected the change.</exception>
    public static void GiveAlways(string folder, long group) => Give(
        FileCalls.Open(folder, FileCalls.PathOnly), group, GroupReads | GroupWrites, 0, skipsIfDone: false);

    /// <summary>Grants the group read access.</summary>
    /// <exception cref="IOException">The file system rejected the change.</exception>
    public static void GiveToRead(string folder, long group) =>
        Give(FileCalls.Open(folder, FileCalls.PathOnly), group, GroupReads, 0, skipsIfDone: false);

    /// <param name="file">Closed by this call. Negative if the file was removed concurrently.</param>
    private static void Give(int file, long group, int rights, int depth, bool skipsIfDone)
    {
        if (file == -Native.ErrNoSuchFile) return;
        if (file < 0) throw new IOException($"open a file for fsGroup {group}: {FileCalls.ErrorText(file)}");
        try
        {
            if (!Environment.IsPrivilegedProcess || UserNamespace.IsRootless) return;
            if (FileCalls.OwnerOf(file) is not var (user, before, mode)
                || (mode & TypeBits) is not (Folder or PlainFile)) return;
            var isFolder = (mode & TypeBits) == Folder;
            // Clear setgid on files, so that an executable does not run as the new group.
            var wanted = isFolder ? mode | rights | GroupEnters | GroupIsInherited : mode & ~GroupIsInherited | rights;
            if (skipsIfDone && before == group && mode == wanted) return;
            foreach (var name in isFolder && depth < DepthMax ? FolderRemoval.NamesIn(file) : [])
            {
                var inner = FileCalls.OpenAt(file, name, FileCalls.PathOnly | FileCalls.NoFollow);
                Give(inner, group, rights, depth + 1, skipsIfDone: false);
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
