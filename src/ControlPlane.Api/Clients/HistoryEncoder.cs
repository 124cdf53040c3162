using System.Buffers;
using System.Buffers.Text;
using System.Text;
using System.Text.Json;

namespace ControlPlane.Api.Clients;

/// <summary>
/// Writes one response of the log history as JSON Lines. The compact form describes each log once, instead of in each
/// of its lines:
/// <code>
/// =SLOT {"log":…}           stores a record without text in a slot
/// +SLOT TICKS OFFSET TEXT   is that record, with this UTC time, offset and unescaped text
/// *SLOT TICKS OFFSET TEXT   is the same for a block of lines
/// </code>
/// </summary>
/// <param name="isCompact">False for a reader that wants JSON Lines.</param>
internal sealed class HistoryEncoder(IBufferWriter<byte> output, bool isCompact)
{
    /// <summary>Bounds a reader's memory. With more interleaved logs, descriptions are repeated.</summary>
    public const int SlotCount = 1024;

    // The marker, three numbers and the separators.
    private const int FramingBytesMax = 64;

    private readonly Dictionary<Origin, int> _slots = [];
    private Origin _last;
    private int _lastSlot = -1;

    public void Write(HistoryLine line)
    {
        if (!isCompact || line.Kind != HistoryKind.Output || line.Text.Contains('\n'))
        {
            WriteJson(line);
            return;
        }

        var slot = SlotOf(line);
        var record = output.GetSpan(FramingBytesMax + Encoding.UTF8.GetByteCount(line.Text));
        record[0] = (byte)(line.IsBlock ? '*' : '+');
        var length = 1;
        length += WriteNumber(slot, record[length..]);
        length += WriteNumber(line.Time.UtcTicks, record[length..]);
        length += WriteNumber(line.Offset, record[length..]);
        length += Encoding.UTF8.GetBytes(line.Text, record[length..]);
        record[length] = (byte)'\n';
        output.Advance(length + 1);
    }

    private static int WriteNumber(long number, Span<byte> target)
    {
        _ = Utf8Formatter.TryFormat(number, target, out var length);
        target[length] = (byte)' ';
        return length + 1;
    }

    private int SlotOf(HistoryLine line)
    {
        var origin = new Origin(line.Log, line.Node, line.Source, line.Pod, line.Container);
        if (_lastSlot >= 0 && origin == _last) return _lastSlot;
        _last = origin;
        if (_slots.TryGetValue(origin, out _lastSlot)) return _lastSlot;
        if (_slots.Count == SlotCount) _slots.Clear();
        _lastSlot = _slots.Count;
        _slots.Add(origin, _lastSlot);
        Encoding.UTF8.GetBytes($"={_lastSlot} ", output);
        WriteJson(line with { Text = "" });
        return _lastSlot;
    }

    private void WriteJson(HistoryLine line)
    {
        output.Write(JsonSerializer.SerializeToUtf8Bytes(line, HistoryJson.Default.HistoryLine));
        output.Write("\n"u8);
    }

    private readonly record struct Origin(string? Log, string? Node, string? Source, string? Pod, string? Container)
    {
        public override int GetHashCode() => Log?.GetHashCode() ?? 0;
    }
}
