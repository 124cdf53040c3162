using ControlPlane.Api.Quantities;

namespace ControlPlane.Server.Hosting;

/// <summary>Words the error of a server whose store does not fit into its memory.</summary>
internal static class MemoryAdvice
{
    /// <param name="directory">The store's directory.</param>
    public static string For(string directory, long heapBytes)
    {
        var files = new DirectoryInfo(directory).EnumerateFiles("*", SearchOption.AllDirectories);
        var diskBytes = files.Sum(file => file.Exists ? file.Length : 0);

        // The files hold the data at least once, and small objects take three times their size.
        var neededBytes = Math.Max(3 * diskBytes, 2 * heapBytes);
        return $"out of memory: the store in {directory} has {ByteSize.Format(diskBytes)} of files, and the heap is "
            + $"limited to {ByteSize.Format(heapBytes)}. Start this server with {ByteSize.Format(neededBytes)} of "
            + "memory or more, then delete objects. No data is lost.";
    }
}
