namespace ControlPlane.Agent.Linux;

/// <summary>Gives a volume to a group (<c>fsGroup</c>), and so all files that are made in it later. Links are not
/// followed, even if a running container puts one in the place of a file. An agent without root changes nothing: its
/// containers all have its own user.</summary>
internal static class FolderGroup
{
    private const int TypeBits = 0xf000, Folder = 0x4000, PlainFile = 0x8000;
    private const int GroupReads = 0x20, GroupWrites = 0x10, GroupEnters = 0x8, GroupIsInherited = 0x400;

    // One descriptor is open for each level. Deeper files stay as they are.
    private const int DepthMax = 256;

    /// <summary>Lets the group read and write all files, unless the folder itself shows that this was done.</summary>
    /// <exception cref="IOException">The disk refused.</exception>
    public static void GiveOnce(string folder, long group) => Give(
        FileCalls.Open(folder, FileCalls.PathOnly), group, GroupReads | GroupWrites, 0, skipsIfDone: true);

    /// <summary>The same without the exception, for <c>fsGroupChangePolicy: Always</c>.</summary>
    /// <exception cref="IOException">The disk refused.</exception>
    public static void GiveAlways(string folder, long group) => Give(
        FileCalls.Open(folder, FileCalls.PathOnly), group, GroupReads | GroupWrites, 0, skipsIfDone: false);

    /// <summary>Lets the group read all files.</summary>
    /// <exception cref="IOException">The disk refused.</exception>
    public static void GiveToRead(string folder, long group) =>
        Give(FileCalls.Open(folder, FileCalls.PathOnly), group, GroupReads, 0, skipsIfDone: false);

    /// <param name="file">Is closed. Below 0: it was removed meanwhile.</param>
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
            // A program must not come to run as the new group.
            var wanted = isFolder ? mode | rights | GroupEnters | GroupIsInherited : mode & ~GroupIsInherited | rights;
            if (skipsIfDone && before == group && mode == wanted) return;
            foreach (var name in isFolder && depth < DepthMax ? FolderRemoval.NamesIn(file) : [])
            {
                var inner = FileCalls.OpenAt(file, name, FileCalls.PathOnly | FileCalls.NoFollow);
                Give(inner, group, rights, depth + 1, skipsIfDone: false);
            }

            // The folder last, so that a walk which a crash interrupts is made again.
            var path = $"/proc/self/fd/{file}";
            if (Native.ChangeOwner(path, (uint)user, (uint)group) != 0)
            {
                throw new IOException($"the disk of a volume does not let fsGroup {group} own files; leave it out");
            }

            File.SetUnixFileMode(path, (UnixFileMode)(wanted & ~TypeBits));
        }
        finally
        {
            _ = Native.Close(file);
        }
    }
}
