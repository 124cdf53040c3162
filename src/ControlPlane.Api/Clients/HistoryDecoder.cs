using System.Buffers;
using System.Buffers.Text;
using System.Text;
using System.Text.Json;

namespace ControlPlane.Api.Clients;

/// <summary>Reads one response in either form of <see cref="HistoryEncoder"/>.</summary>
/// <param name="node">Replaces <see cref="HistoryLine.Node"/>, unless it is null.</param>
internal sealed class HistoryDecoder(string? node = null)
{
    // The longest line, with every character escaped.
    private const int RecordBytesMax = 2 << 20;

    private const int DescriptionBytesMax = 2 << 10;

    private readonly List<HistoryLine> _slots = [];
    private ArrayBufferWriter<byte>? _unfinished;
    private ReadOnlyMemory<byte> _input;
    private HistoryLine? _block;
    private int _blockIndex;
    private long _blockOffset;

    /// <summary>Whether to return a block whole, instead of its lines. See <see cref="HistoryLine.IsBlock"/>.</summary>
    public bool KeepsBlocks { get; init; }

    /// <summary>Supplies the next chunk, which must stay unchanged until <see cref="Read"/> returns null.</summary>
    public void Add(ReadOnlyMemory<byte> chunk) => _input = chunk;

    /// <summary>Returns the next line, or null if that needs another chunk.</summary>
    /// <exception cref="JsonException">A record is malformed or too large.</exception>
    public HistoryLine? Read()
    {
        if (_block is not null) return NextOf(_block);
        while (TryReadRecord(out var record))
        {
            if (record is [(byte)'*', .. var block]) return StartBlock(ParseCompact(block));
            if (record is [(byte)'+', .. var compact]) return ParseCompact(compact);
            if (record is [(byte)'=', .. var description]) Store(description);
            else if (!record.IsEmpty) return ParseJson(record);
        }

        return null;
    }

    /// <exception cref="JsonException">The response has ended within a record.</exception>
    public void Complete()
    {
        if (_unfinished is not null) throw Malformed();
    }

    private static JsonException Malformed() => new("the log history has a malformed or oversized record");

    private static long ReadNumber(ref ReadOnlySpan<byte> record, long max)
    {
        var isNumber = Utf8Parser.TryParse(record, out long number, out var length);
        if (!isNumber || number < 0 || number > max || record[length..] is not [(byte)' ', ..]) throw Malformed();
        record = record[(length + 1)..];
        return number;
    }

    private bool TryReadRecord(out ReadOnlySpan<byte> record)
    {
        record = _input.Span;
        if (record.IsEmpty) return false;
        var newline = record.IndexOf((byte)'\n');
        var isWhole = newline >= 0;
        if (isWhole) record = record[..newline];
        _input = isWhole ? _input[(newline + 1)..] : default;
        if (isWhole && _unfinished is null) return true;

        _unfinished ??= new();
        if (_unfinished.WrittenCount + record.Length > RecordBytesMax) throw Malformed();
        _unfinished.Write(record);
        record = _unfinished.WrittenSpan;

        // Not reused, because a server would keep the largest buffer of each node.
        if (isWhole) _unfinished = null;
        return isWhole;
    }

    private HistoryLine ParseCompact(ReadOnlySpan<byte> record)
    {
        var description = _slots[(int)ReadNumber(ref record, _slots.Count - 1)];
        var time = new DateTimeOffset(ReadNumber(ref record, DateTime.MaxValue.Ticks), TimeSpan.Zero);
        var offset = ReadNumber(ref record, long.MaxValue);
        return description with { Time = time, Offset = offset, Text = Encoding.UTF8.GetString(record) };
    }

    private HistoryLine StartBlock(HistoryLine block)
    {
        if (!block.Text.EndsWith('\r')) throw Malformed();
        if (KeepsBlocks) return block with { IsBlock = true };
        _block = block;
        _blockIndex = 0;
        _blockOffset = block.Offset;
        return NextOf(block);
    }

    private HistoryLine NextOf(HistoryLine block)
    {
        var text = block.Text[_blockIndex..block.Text.IndexOf('\r', _blockIndex)];
        _blockIndex += text.Length + 1;
        _blockOffset += Encoding.UTF8.GetByteCount(text) + 1;
        if (_blockIndex == block.Text.Length) _block = null;
        return block with { Text = text, Offset = _blockOffset };
    }

    private void Store(ReadOnlySpan<byte> record)
    {
        if (record.Length > DescriptionBytesMax) throw Malformed();
        var slot = (int)ReadNumber(ref record, Math.Min(_slots.Count, HistoryEncoder.SlotCount - 1));
        if (slot == _slots.Count) _slots.Add(ParseJson(record));
        else _slots[slot] = ParseJson(record);
    }

    private HistoryLine ParseJson(ReadOnlySpan<byte> record)
    {
        var line = JsonSerializer.Deserialize(record, HistoryJson.Default.HistoryLine);
        if (line?.Text is null) throw Malformed();
        return node is null ? line : line with { Node = node };
    }
}
