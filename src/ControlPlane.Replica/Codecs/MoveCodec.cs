using ControlPlane.Raft;
using ControlPlane.Replica.Messages;
using MessagePack;

namespace ControlPlane.Replica.Codecs;

/// <summary>Encodes the announcement of a move and its response. See docs/internals/formats/peers.md.</summary>
internal static class MoveCodec
{
    public static byte[] Encode(MoveAnnouncement move) =>
        Pack.Write(move, static (ref MessagePackWriter writer, MoveAnnouncement move) =>
        {
            writer.WriteArrayHeader(5);
            writer.Write(move.Member.Value);
            writer.Write(move.Address);
            writer.Write(move.Number);
            Write(ref writer, move.After);
            writer.Write(move.IsRecorded);
        });

    /// <exception cref="InvalidDataException">The data is not a valid announcement.</exception>
    public static MoveAnnouncement DecodeAnnouncement(ReadOnlyMemory<byte> data) =>
        Pack.Read(data, static (ref MessagePackReader reader) =>
        {
            Pack.Expect(ref reader, 5);
            return new MoveAnnouncement(new ReplicaId(reader.ReadUInt64()), Pack.ReadString(ref reader),
                reader.ReadInt64(), ReadPosition(ref reader), reader.ReadBoolean());
        });

    public static byte[] Encode(MoveResponse response) =>
        Pack.Write(response, static (ref MessagePackWriter writer, MoveResponse response) =>
        {
            writer.WriteArrayHeader(6);
            writer.Write(response.From.Value);
            writer.Write((int)response.Verdict);
            writer.Write(response.Term.Value);
            Write(ref writer, response.Last);
            Write(ref writer, response.After);
            EntryCodec.Write(ref writer, response.Members);
        });

    /// <exception cref="InvalidDataException">The data is not a valid response.</exception>
    public static MoveResponse DecodeResponse(ReadOnlyMemory<byte> data) =>
        Pack.Read(data, static (ref MessagePackReader reader) =>
        {
            Pack.Expect(ref reader, 6);
            var from = new ReplicaId(reader.ReadUInt64());
            var verdict = (MoveVerdict)reader.ReadInt32();
            if (!Enum.IsDefined(verdict)) throw Pack.Unknown("verdict", (int)verdict);
            return new MoveResponse(from, verdict, new Term(reader.ReadUInt64()), ReadPosition(ref reader),
                ReadPosition(ref reader), EntryCodec.ReadConfiguration(ref reader));
        });

    public static void Write(ref MessagePackWriter writer, RaftPosition position)
    {
        writer.WriteArrayHeader(2);
        writer.Write(position.Term.Value);
        writer.Write(position.Index.Value);
    }

    public static RaftPosition ReadPosition(ref MessagePackReader reader)
    {
        Pack.Expect(ref reader, 2);
        return new RaftPosition(new Term(reader.ReadUInt64()), new LogIndex(reader.ReadUInt64()));
    }
}
