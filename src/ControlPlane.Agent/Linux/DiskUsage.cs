namespace ControlPlane.Agent.Linux;

/// <summary>Measures directories that containers are writing to, as <c>du -x</c> does.</summary>
internal static class DiskUsage
{
    // Each level holds one open descriptor. Deeper files are not counted.
    private const int DepthMax = 256;

    /// <summary>
    /// Returns the allocated bytes below a directory, or 0 if it does not exist. Does not follow symlinks or cross
    /// mount points.
    /// </summary>
    public static long Of(string directory) =>
        Sum(FileSyscalls.Open(directory, FileSyscalls.DirectoryOnly), depth: 0, BytesOf);

    /// <summary>Returns the allocated bytes of an entry of an open directory, with all below it.</summary>
    public static long Of(int parent, string name) => FileSyscalls.StatusOf(parent, name) is not { } status ? 0
        : BytesOf(status)
            + Sum(FileSyscalls.OpenAt(parent, name, FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow), 1, BytesOf);

    /// <summary>Like <see cref="Of(string)"/>, but counts the directory entries.</summary>
    public static long EntriesOf(string directory) =>
        Sum(FileSyscalls.Open(directory, FileSyscalls.DirectoryOnly), depth: 0, _ => 1);

    // Each hard link counts its share of the file.
    private static long BytesOf(FileStatus status) =>
        status.AllocatedBytes / (status.Type == FileStatus.DirectoryType ? 1 : Math.Max(1, status.LinkCount));

    /// <param name="directory">Closed by this call. Negative if the directory was removed concurrently.</param>
    private static long Sum(int directory, int depth, Func<FileStatus, long> measure)
    {
        if (directory < 0) return 0;
        try
        {
            long sum = 0;
            foreach (var name in RecursiveDelete.NamesIn(directory))
            {
                if (FileSyscalls.StatusOf(directory, name) is not { IsMountPoint: false } status) continue;
                sum += measure(status);
                if (status.Type != FileStatus.DirectoryType || depth == DepthMax) continue;
                sum += Sum(FileSyscalls.OpenAt(directory, name, FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow),
                    depth + 1, measure);
            }

            return sum;
        }
        finally
        {
            _ = Native.Close(directory);
        }
    }
}
