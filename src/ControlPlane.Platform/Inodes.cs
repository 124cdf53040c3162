using System.Runtime.InteropServices;

namespace ControlPlane.Platform;

/// <summary>The inodes of a file system. Both numbers are 0 if it has no limit, like btrfs, or is unreadable.</summary>
internal readonly partial record struct Inodes(long Total, long Free)
{
    /// <summary>From 0 to 1. It is 1 without a limit.</summary>
    public double FreeFraction => Total > 0 ? (double)Free / Total : 1;

    /// <summary>Whether less than 5% are free, which is the kubelet's threshold.</summary>
    public bool AreLow => FreeFraction < 0.05;

    public static Inodes Of(string path)
    {
        // The indexes of f_files and f_favail in the struct statvfs of 64-bit Linux, which has 14 words.
        const int total = 5, available = 7;
        var status = new long[16];
        var isKnown = OperatingSystem.IsLinux() && FileSystemStatus(path, status) == 0 && status[total] > 0;
        return isKnown ? new(status[total], status[available]) : default;
    }

    /// <summary>Whether two existing paths are on one file system. False if that is unknown.</summary>
    public static bool AreShared(string path, string other)
    {
        // The indexes of f_blocks and f_fsid. Some file systems, such as NFS, have no ID.
        const int size = 2, id = 8;
        var first = new long[16];
        var second = new long[16];
        if (!OperatingSystem.IsLinux() || FileSystemStatus(path, first) != 0) return false;
        if (FileSystemStatus(other, second) != 0) return false;
        return first[id] == second[id] && (first[id] != 0 || first[size] == second[size]);
    }

    [LibraryImport("libc", EntryPoint = "statvfs", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int FileSystemStatus(string path, [Out] long[] status);
}
