namespace ControlPlane.Wal.Storage;

/// <summary>
/// Thrown when a segment or snapshot cannot be created, usually because the disk is full. No data is lost and partial
/// files are ignored, so the call can be retried once space is available.
/// </summary>
public sealed class StorageFullException(string attempted, Exception inner)
    : Exception($"{attempted} failed; nothing was lost, free up disk space and try again: {inner.Message}", inner);
