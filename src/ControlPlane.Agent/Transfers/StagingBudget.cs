namespace ControlPlane.Agent.Transfers;

/// <summary>Limits the disk space that the copies of all concurrent backups take together. Thread-safe.</summary>
/// <param name="measure">Returns the bytes that new copies may take now on a directory's file system.</param>
internal sealed class StagingBudget(Func<string, long> measure)
{
    public static readonly StagingBudget Shared = new(HalfOfSpareBytes);

    private readonly Lock _lock = new();
    private long _capacityBytes;
    private long _reservedBytes;

    /// <summary>The caller releases the bytes with <see cref="Adjust"/>.</summary>
    public bool TryReserve(string directory, long bytes)
    {
        lock (_lock)
        {
            // The free space does not reflect a reservation before it is written, so the capacity stays fixed while
            // there is one. Pods may have filled the disk since, so the current space must suffice too.
            var availableBytes = measure(directory);
            if (_reservedBytes == 0) _capacityBytes = availableBytes;
            if (bytes > availableBytes || bytes > _capacityBytes - _reservedBytes) return false;
            _reservedBytes += bytes;
            return true;
        }
    }

    /// <param name="bytes">Negative to release. Positive for what a copy has taken beyond its reservation.</param>
    public void Adjust(long bytes)
    {
        lock (_lock)
        {
            _reservedBytes += bytes;
        }
    }

    // The copies must not cause DiskPressure, which starts at 10% free. A node that has it anyway still gets backups.
    private static long HalfOfSpareBytes(string directory)
    {
        var disk = new DriveInfo(directory);
        var freeBytes = disk.AvailableFreeSpace;
        var spareBytes = freeBytes - disk.TotalSize / 10;
        return (spareBytes > 0 ? spareBytes : freeBytes) / 2;
    }
}
