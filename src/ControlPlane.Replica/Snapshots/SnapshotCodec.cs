using System.Buffers.Binary;
using System.Collections.Immutable;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Store;
using ControlPlane.Store.Leases;
using ControlPlane.Store.States;
using DotNext.Buffers;
using MessagePack;

namespace ControlPlane.Replica.Snapshots;

/// <summary>
/// Encodes the state in a snapshot as parts, each a length (4 bytes, little-endian) followed by MessagePack. See
/// docs/internals/formats/snapshot-content.md.
/// </summary>
/// <remarks>
/// Parts are a few tens of kilobytes and are streamed, so a snapshot of any size needs no second copy in memory. The
/// file format provides the checksums.
/// </remarks>
internal static class SnapshotCodec
{
    /// <summary>
    /// 64 MiB, enforced by both the writer and the reader. A part holds a few tens of kilobytes, or one record, which
    /// is no larger than the command that wrote it.
    /// </summary>
    internal const int PartSizeBytesMax = 64 << 20;

    private const int Version = 3;
    private const int PartSizeBytes = 64 << 10;

    // An encoded lease is at most 37 bytes.
    private const int LeasesPerPart = 2_000;

    // 1 GiB, because in versions 1 and 2 the head contains all leases.
    private const int HeadSizeBytesMax = 1 << 30;

    public delegate void Sink(ReadOnlySpan<byte> bytes);

    /// <summary>Reads into the span and returns the number of bytes read, or 0 at the end.</summary>
    public delegate int Source(Span<byte> buffer);

    /// <exception cref="InvalidDataException">
    /// A part would exceed the size that members can read. The output so far is not a valid snapshot.
    /// </exception>
    public static void Write(ReplicaImage image, Sink sink, StoreEncryption? keys = null)
    {
        var encryption = SnapshotEncryption.For(image, keys);
        var adjustment = new HashAdjustment();
        foreach (var secret in encryption is null ? [] : SnapshotEncryption.CoveredIn(image.View))
        {
            adjustment.Replace(secret, encryption!.Seal(secret));
        }

        // Use a pooled, growable buffer: a small cluster writes snapshots frequently, and their parts have similar
        // sizes.
        using var buffer = new PoolingArrayBufferWriter<byte>();
        var head = image.View.Head;
        WriteHead(buffer, image, head, image.View.StateHashWith(adjustment));
        Flush(buffer, sink);
        foreach (var leases in head.Leases.Chunk(LeasesPerPart))
        {
            Pack.Write(
                buffer, leases,
                static (ref MessagePackWriter writer, Lease[] part) => Pack.WriteList(ref writer, part, WriteLease));
            Flush(buffer, sink);
        }

        var records = new List<Record>();
        var sizeBytes = 0;
        foreach (var record in image.View.Range(default, null))
        {
            records.Add(encryption?.Seal(record) ?? record);
            sizeBytes += record.Key.Length + record.Value.Length + 32;
            if (sizeBytes < PartSizeBytes) continue;
            WriteRecords(buffer, records);
            Flush(buffer, sink);
            records.Clear();
            sizeBytes = 0;
        }

        if (records.Count > 0)
        {
            WriteRecords(buffer, records);
            Flush(buffer, sink);
        }

        sink([0, 0, 0, 0]);
    }

    /// <exception cref="InvalidDataException">
    /// The data is invalid, or does not match the recorded key count and hash.
    /// </exception>
    /// <param name="openSecret">Decrypts a Secret. If null, the state has the values as they are stored.</param>
    public static ReplicaState Read(
        Source source, long historyBytesMax = StoreState.DefaultHistoryBytesMax,
        Func<Record, Record>? openSecret = null)
    {
        var head = Pack.Read(
            ReadPart(source, HeadSizeBytesMax) ?? throw new InvalidDataException("the snapshot has no head"), ReadHead);
        while (head.Leases.Count < head.LeaseCount)
        {
            head.Leases.AddRange(Pack.Read(
                ReadPart(source, PartSizeBytesMax)
                    ?? throw new InvalidDataException($"{head.Leases.Count} of {head.LeaseCount} leases were found"),
                static (ref MessagePackReader reader) => Pack.ReadList(ref reader, ReadLease)));
        }

        if (head.Leases.Count != head.LeaseCount)
        {
            throw new InvalidDataException($"the snapshot holds {head.Leases.Count} leases, not {head.LeaseCount}");
        }

        var adjustment = new HashAdjustment();
        var records = Records(source).Select(stored =>
        {
            if (openSecret is null || !SnapshotEncryption.Covers(stored)) return stored;
            var opened = openSecret(stored);
            adjustment.Replace(opened, stored);
            return opened;
        });
        StoreState store;
        try
        {
            store = StoreState.Restore(head.Store with { Leases = head.Leases }, records, historyBytesMax);
        }
        catch (ArgumentException contradiction)
        {
            throw new InvalidDataException(contradiction.Message, contradiction);
        }

        var hash = store.View.StateHashWith(adjustment);
        if (store.View.KeyCount != head.KeyCount || hash != head.StateHash)
        {
            throw new InvalidDataException(
                $"the snapshot holds {store.View.KeyCount} keys with hash {hash:x}, not " +
                $"{head.KeyCount} with {head.StateHash:x}");
        }

        return new ReplicaState(store, SessionTable.Restore(head.Sessions));
    }

    private static IEnumerable<Record> Records(Source source)
    {
        while (ReadPart(source, PartSizeBytesMax) is { } part)
        {
            foreach (var record in Pack.Read(part, ReadRecords)) yield return record;
        }
    }

    private static byte[]? ReadPart(Source source, int sizeBytesMax)
    {
        Span<byte> length = stackalloc byte[4];
        Fill(source, length);
        var sizeBytes = BinaryPrimitives.ReadInt32LittleEndian(length);
        if (sizeBytes == 0) return null;
        if (sizeBytes < 0 || sizeBytes > sizeBytesMax)
        {
            throw new InvalidDataException($"a part of {sizeBytes} bytes; the limit is {sizeBytesMax}");
        }

        var part = new byte[sizeBytes];
        Fill(source, part);
        return part;
    }

    private static void Fill(Source source, Span<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            var read = source(buffer);
            if (read == 0) throw new InvalidDataException("the snapshot ends within a part");
            buffer = buffer[read..];
        }
    }

    private static void Flush(PoolingArrayBufferWriter<byte> buffer, Sink sink)
    {
        if (buffer.WrittenCount > PartSizeBytesMax)
        {
            throw new InvalidDataException(
                $"a part of the snapshot would have {buffer.WrittenCount} bytes; the limit is {PartSizeBytesMax}");
        }

        Span<byte> length = stackalloc byte[4];
        BinaryPrimitives.WriteInt32LittleEndian(length, buffer.WrittenCount);
        sink(length);
        sink(buffer.WrittenMemory.Span);
        buffer.Clear(reuseBuffer: true);
    }

    private static void WriteHead(
        PoolingArrayBufferWriter<byte> buffer, ReplicaImage image, StoreHead head, ulong hash)
    {
        var writer = new MessagePackWriter(buffer);
        writer.WriteArrayHeader(11);
        writer.Write(Version);
        writer.Write(head.Revision.Value);
        writer.Write(head.CompactionFloor.Value);
        writer.Write(head.LeaseRenewals);
        writer.Write(head.Leases.Count);
        writer.Write(head.QuotaBytes);
        writer.Write(head.CountsOverhead);
        Pack.WriteList(ref writer, head.Alarms, CommandCodec.WriteAlarm);
        Pack.WriteList(ref writer, [.. image.Sessions.Sessions], (ref MessagePackWriter w, SessionRecord session) =>
        {
            w.WriteArrayHeader(4);
            w.Write(session.Origin.Value);
            w.Write(session.Incarnation);
            w.Write(session.OldestOpen);
            var applied = RunsOf(session.Applied);
            Pack.WriteList(ref w, applied, static (ref MessagePackWriter ww, ulong number) => ww.Write(number));
        });
        writer.Write(image.View.KeyCount);
        writer.Write(hash);
        writer.Flush();
    }

    /// <summary>
    /// Run-length encodes ascending numbers as (first, count) pairs. One stuck request can leave a run of millions.
    /// </summary>
    private static List<ulong> RunsOf(IEnumerable<ulong> ascending)
    {
        var runs = new List<ulong>();
        foreach (var number in ascending)
        {
            if (runs.Count > 0 && number == runs[^2] + runs[^1]) runs[^1]++;
            else runs.AddRange([number, 1]);
        }

        return runs;
    }

    private static IEnumerable<ulong> NumbersOf(ImmutableArray<ulong> runs)
    {
        for (var at = 0; at + 1 < runs.Length; at += 2)
        {
            for (ulong offset = 0; offset < runs[at + 1]; offset++) yield return runs[at] + offset;
        }
    }

    private static Head ReadHead(ref MessagePackReader reader)
    {
        var (version, fieldCount) = Pack.ReadTag(ref reader);
        if (version is < 1 or > Version)
        {
            throw new InvalidDataException(
                $"the snapshot has content version {version}, this binary reads 1 to {Version}");
        }

        Pack.ExpectFields(version, fieldCount, version switch { 1 => 6, 2 => 9, _ => 10 });
        var revision = new Revision(reader.ReadInt64());
        var floor = new Revision(reader.ReadInt64());
        var renewals = version == 1 ? 0 : reader.ReadInt64();
        var leases = version switch
        {
            1 => Pack.ReadList(ref reader, ReadLeaseOfVersion1),
            2 => Pack.ReadList(ref reader, ReadLease),
            _ => [],
        };
        var leaseCount = version <= 2 ? leases.Length : reader.ReadInt32();
        var store = new StoreHead(revision, floor)
        {
            LeaseRenewals = renewals,
            QuotaBytes = version == 1 ? StoreState.DefaultQuotaBytes : reader.ReadInt64(),
            CountsOverhead = version >= 3 && reader.ReadBoolean(),
            Alarms = version == 1 ? [] : Pack.ReadList(ref reader, CommandCodec.ReadAlarm),
        };
        var sessions = version <= 2
            ? Pack.ReadList(
                ref reader, static (ref MessagePackReader r) => ReadSession(ref r, static numbers => numbers))
            : Pack.ReadList(ref reader, static (ref MessagePackReader r) => ReadSession(ref r, NumbersOf));
        return new Head(store, [.. leases], leaseCount, sessions, reader.ReadInt64(), reader.ReadUInt64());
    }

    private static SessionRecord ReadSession(
        ref MessagePackReader reader, Func<ImmutableArray<ulong>, IEnumerable<ulong>> sequencesOf)
    {
        Pack.Expect(ref reader, 4);
        return new SessionRecord(new MemberId(reader.ReadUInt64()), reader.ReadUInt64(), reader.ReadUInt64(),
            sequencesOf(Pack.ReadList(ref reader, static (ref MessagePackReader r) => r.ReadUInt64())));
    }

    private static void WriteLease(ref MessagePackWriter writer, Lease lease)
    {
        writer.WriteArrayHeader(4);
        writer.Write(lease.Id.Value);
        writer.Write(lease.TimeToLiveSeconds);
        writer.Write(lease.RemainingSeconds);
        writer.Write(lease.Renewal);
    }

    private static Lease ReadLease(ref MessagePackReader reader)
    {
        Pack.Expect(ref reader, 4);
        return new Lease(new LeaseId(reader.ReadInt64()), reader.ReadInt64())
        {
            RemainingSeconds = reader.ReadInt64(),
            Renewal = reader.ReadInt64(),
        };
    }

    private static Lease ReadLeaseOfVersion1(ref MessagePackReader reader)
    {
        Pack.Expect(ref reader, 2);
        return new Lease(new LeaseId(reader.ReadInt64()), reader.ReadInt64());
    }

    private static void WriteRecords(PoolingArrayBufferWriter<byte> buffer, List<Record> records)
    {
        var writer = new MessagePackWriter(buffer);
        Pack.WriteList(ref writer, records, RecordCodec.Write);
        writer.Flush();
    }

    private static ImmutableArray<Record> ReadRecords(ref MessagePackReader reader) =>
        Pack.ReadList(ref reader, RecordCodec.Read);

    /// <param name="Leases">The leases read with the head. In versions 1 and 2, all of them.</param>
    private sealed record Head(
        StoreHead Store, List<Lease> Leases, int LeaseCount, ImmutableArray<SessionRecord> Sessions, long KeyCount,
        ulong StateHash);
}
