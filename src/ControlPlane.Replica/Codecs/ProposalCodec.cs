using ControlPlane.Replica.Messages;
using ControlPlane.Store.Commands;
using MessagePack;

namespace ControlPlane.Replica.Codecs;

/// <summary>
/// Encodes the payload of a command entry: a batch of one member's proposals, each with its sequence number. The layout
/// is <c>[origin, incarnation, oldest open, [sequence, command, sequence, command, …]]</c>. See
/// docs/internals/formats/commands.md.
/// </summary>
/// <remarks>
/// Also decodes the single-proposal form that predates ADR 16, <c>[origin, incarnation, sequence, oldest open,
/// command]</c>. The field count distinguishes the two.
/// </remarks>
internal static class ProposalCodec
{
    private const int SingleFieldCount = 5;
    private const int BatchFieldCount = 4;

    /// <param name="oldestOpen">Must not exceed the lowest sequence number in <paramref name="proposals"/>.</param>
    public static byte[] Encode(
        MemberId origin, ulong incarnation, ulong oldestOpen, IReadOnlyList<NumberedCommand> proposals) =>
        Pack.Write((origin, incarnation, oldestOpen, proposals), Write);

    /// <summary>Decodes the proposals, in order.</summary>
    /// <exception cref="InvalidDataException">The payload is invalid.</exception>
    public static List<(RequestId Id, Command Command)> Decode(ReadOnlyMemory<byte> data) => Pack.Read(data, Read);

    private static void Write(
        ref MessagePackWriter writer,
        (MemberId Origin, ulong Incarnation, ulong OldestOpen, IReadOnlyList<NumberedCommand> Proposals) batch)
    {
        writer.WriteArrayHeader(BatchFieldCount);
        writer.Write(batch.Origin.Value);
        writer.Write(batch.Incarnation);
        writer.Write(batch.OldestOpen);
        writer.WriteArrayHeader(2 * batch.Proposals.Count);
        foreach (var proposal in batch.Proposals)
        {
            writer.Write(proposal.Sequence);
            writer.WriteRaw(proposal.Command.Span);
        }
    }

    private static List<(RequestId, Command)> Read(ref MessagePackReader reader)
    {
        var fieldCount = reader.ReadArrayHeader();
        if (fieldCount is not (BatchFieldCount or SingleFieldCount))
        {
            throw new InvalidDataException(
                $"a payload has {BatchFieldCount} or {SingleFieldCount} fields, {fieldCount} found");
        }

        var origin = new MemberId(reader.ReadUInt64());
        var incarnation = reader.ReadUInt64();
        if (fieldCount == SingleFieldCount)
        {
            var sequence = reader.ReadUInt64();
            return [(new RequestId(origin, incarnation, sequence, reader.ReadUInt64()), CommandCodec.Read(ref reader))];
        }

        var oldestOpen = reader.ReadUInt64();
        var count = reader.ReadArrayHeader();
        if (count % 2 != 0) throw new InvalidDataException("a sequence without a command");
        var proposals = new List<(RequestId, Command)>(count / 2);
        for (var i = 0; i < count; i += 2)
        {
            proposals.Add(
                (new RequestId(origin, incarnation, reader.ReadUInt64(), oldestOpen), CommandCodec.Read(ref reader)));
        }

        return proposals;
    }
}

/// <param name="Command">The encoded command.</param>
internal readonly record struct NumberedCommand(ulong Sequence, ReadOnlyMemory<byte> Command);
