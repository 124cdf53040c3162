using System.Collections.Immutable;
using ControlPlane.Raft;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Wal.Storage;
using MessagePack;

namespace ControlPlane.Replica.Disks;

/// <summary>Stores <see cref="KnownMoves"/>. Earlier releases ignore the file, and use the configuration.</summary>
internal static class MovesFile
{
    private const string FileName = "moves";

    /// <exception cref="DamagedException">The file is corrupt.</exception>
    public static KnownMoves Read(IStorageDirectory directory) =>
        CheckedFile.Read(directory, FileName) is { } bytes ? Pack.Read(bytes, Read) : KnownMoves.None;

    /// <summary>Durable on return.</summary>
    public static void Write(IStorageDirectory directory, KnownMoves moves) =>
        CheckedFile.Write(directory, FileName, Pack.Write(moves, Write));

    private static void Write(ref MessagePackWriter writer, KnownMoves moves)
    {
        writer.WriteArrayHeader(2);
        if (moves.Own is { } own)
        {
            writer.WriteArrayHeader(4);
            writer.Write(own.Address);
            writer.Write(own.Number);
            writer.Write(own.IsRecorded);
            Pack.WriteList(ref writer, own.Seeds, static (ref MessagePackWriter w, string seed) => w.Write(seed));
        }
        else writer.WriteNil();

        writer.WriteArrayHeader(moves.Accepted.Count);
        foreach (var (member, move) in moves.Accepted)
        {
            writer.WriteArrayHeader(6);
            writer.Write(member.Value);
            writer.Write(move.Address);
            writer.Write(move.Number);
            MoveCodec.Write(ref writer, move.After);
            writer.Write(move.Recorded);
            writer.Write(move.IsVoid);
        }
    }

    private static KnownMoves Read(ref MessagePackReader reader)
    {
        Pack.Expect(ref reader, 2);
        var own = reader.TryReadNil() ? null : ReadOwn(ref reader);
        return new KnownMoves(own, Pack.ReadList(ref reader, ReadAccepted).ToImmutableDictionary());
    }

    private static OwnMove ReadOwn(ref MessagePackReader reader)
    {
        Pack.Expect(ref reader, 4);
        return new OwnMove(Pack.ReadString(ref reader), reader.ReadInt64(), reader.ReadBoolean(),
            Pack.ReadList(ref reader, Pack.ReadString));
    }

    private static KeyValuePair<ReplicaId, AcceptedMove> ReadAccepted(ref MessagePackReader reader)
    {
        Pack.Expect(ref reader, 6);
        var member = new ReplicaId(reader.ReadUInt64());
        var move = new AcceptedMove(Pack.ReadString(ref reader), reader.ReadInt64(),
            MoveCodec.ReadPosition(ref reader), Pack.ReadString(ref reader));
        return KeyValuePair.Create(member, move with { IsVoid = reader.ReadBoolean() });
    }
}
