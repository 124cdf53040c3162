namespace ControlPlane.Wal.Logs;

/// <summary>The state that results from the WAL records so far. Writing and recovery apply the same rules.</summary>
internal sealed class LogContent
{
    public LogContent(LogPoint @base, LogPoint last, HardState hardState)
    {
        Base = @base;
        Last = last;
        HardState = hardState;
        Index.Clear(last.Index + 1);
    }

    /// <summary>The last entry covered by a snapshot.</summary>
    public LogPoint Base { get; private set; }

    /// <summary>The last entry, or <see cref="Base"/> if no entry follows it.</summary>
    public LogPoint Last { get; private set; }

    public HardState HardState { get; private set; }

    public EntryIndex Index { get; } = new();

    /// <summary>
    /// Returns the term of the entry at <paramref name="index"/>, or null if it is compacted or does not exist yet.
    /// </summary>
    public ulong? TermAt(ulong index)
    {
        if (index == Base.Index) return Base.Term;
        return index > Base.Index && Index.Contains(index) ? Index[index].Term : null;
    }

    /// <summary>Applies one record.</summary>
    /// <param name="payload">The payload. For <see cref="RecordKind.HardState"/>, the eight bytes of the vote.</param>
    /// <returns>Null on success, or the reason why the record is inconsistent with earlier ones.</returns>
    public string? Apply(in RecordHeader record, ReadOnlySpan<byte> payload)
    {
        switch (record.Kind)
        {
            case RecordKind.Entry:
                if (record.Index <= Base.Index)
                {
                    return $"entry {record.Index} is at or below the snapshot's index {Base.Index}";
                }

                if (record.Index > Last.Index + 1) return $"entry {record.Index} follows entry {Last.Index}";
                Index.TruncateFrom(record.Index);
                Index.Add(new EntryIndex.Slot(record.Term, record.Position, record.PayloadLength));
                Last = new LogPoint(record.Index, record.Term);
                return null;
            case RecordKind.HardState:
                if (payload.Length != 8) return $"a vote has 8 bytes, not {payload.Length}";
                HardState = new HardState(
                    record.Term, System.Buffers.Binary.BinaryPrimitives.ReadUInt64LittleEndian(payload), record.Index);
                return null;
            case RecordKind.Base:
                if (record.Index > Last.Index) return $"the base {record.Index} is above the last entry {Last.Index}";
                if (record.Index < Base.Index) return $"the base goes back from {Base.Index} to {record.Index}";
                Base = new LogPoint(record.Index, record.Term);
                Index.DropThrough(record.Index);
                return null;
            case RecordKind.Reset:
                Base = Last = new LogPoint(record.Index, record.Term);
                Index.Clear(record.Index + 1);
                return null;
            default:
                return $"record kind {(byte)record.Kind} is unknown; a newer version may have written it";
        }
    }
}
