namespace ControlPlane.Wal.Storage;

/// <summary>
/// Thrown when a write, read or fsync failed and the disk contents are unknown. All later operations fail too. The
/// owner must stop the process, and the next start recovers from the disk.
/// </summary>
public sealed class StorageFailedException(string attempted, Exception inner)
    : Exception($"{attempted} failed, the process must stop: {inner.Message}", inner)
{
    /// <summary>The operation that failed, such as <c>sync /data/wal/wal-0000000000000007.log</c>.</summary>
    public string Attempted { get; } = attempted;
}
