namespace ControlPlane.Agent.Linux;

/// <summary>A subset of the result of <c>statx</c>.</summary>
/// <param name="Type">The <c>S_IFMT</c> bits of the mode.</param>
/// <param name="AllocatedBytes">The disk usage, which is less than the length for a sparse file.</param>
internal readonly record struct FileStatus(int Type, long AllocatedBytes, uint LinkCount, bool IsMountPoint)
{
    public const int DirectoryType = 0x4000, RegularType = 0x8000, SymlinkType = 0xa000, SocketType = 0xc000;

    public long Inode { get; init; }

    /// <summary>The device that a device node refers to.</summary>
    public (uint Major, uint Minor) Device { get; init; }

    public long SizeBytes { get; init; }

    public (long Seconds, int Nanoseconds) Modified { get; init; }

    /// <summary>The birth time, or the Unix epoch if the file system records none.</summary>
    public (long Seconds, int Nanoseconds) Created { get; init; }
}
