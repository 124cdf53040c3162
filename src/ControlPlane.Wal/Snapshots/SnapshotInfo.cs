using ControlPlane.Wal.Logs;

namespace ControlPlane.Wal.Snapshots;

/// <summary>The metadata in a snapshot file's header.</summary>
/// <param name="Point">The last included entry.</param>
/// <param name="Configuration">
/// The cluster membership at that entry, in the caller's encoding. Available without reading the content.
/// </param>
public sealed record SnapshotInfo(LogPoint Point, ReadOnlyMemory<byte> Configuration);
