namespace ControlPlane.Wal.Logs;

/// <summary>A log entry as stored in the WAL.</summary>
/// <param name="Index">The log index, starting at 1.</param>
/// <param name="Term">The term in which it was proposed.</param>
/// <param name="Kind">A caller-defined type, opaque to the WAL.</param>
/// <param name="Payload">
/// The caller's bytes. After a read, a slice of a larger buffer that must not be modified.
/// </param>
public readonly record struct LogEntry(ulong Index, ulong Term, byte Kind, ReadOnlyMemory<byte> Payload);
