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
    public static long Of(string directory) => Sum(FileSyscalls.Open(directory, FileSyscalls.DirectoryOnly), depth: 0);

    /// <param name="directory">Closed by this call. Negative if the directory was removed concurrently.</param>
    private static long Sum(int directory, int depth)
    {
        if (directory < 0) return 0;
        try
        {
            long bytes = 0;
            foreach (var name in RecursiveDelete.NamesIn(directory))
            {
                if (FileSyscalls.StatusOf(directory, name) is not { IsMountPoint: false } status) continue;
                var isDirectory = status.Type == FileStatus.DirectoryType;

                // Each hard link counts its share of the file.
                bytes += status.AllocatedBytes / (isDirectory ? 1 : Math.Max(1, status.LinkCount));
                if (!isDirectory || depth == DepthMax) continue;
                bytes += Sum(FileSyscalls.OpenAt(directory, name, FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow),
                    depth + 1);
            }

            return bytes;
        }
        finally
        {
            _ = Native.Close(directory);
        }
    }
}
