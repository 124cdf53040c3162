using System.Runtime.InteropServices;
using System.Text;
using ControlPlane.Agent.Logs;

namespace ControlPlane.Tests.Agent.Logs;

/// <summary>Writes a log and its chunk index as a shim does, one chunk each second.</summary>
internal sealed class TwoStreamLog(string stem)
{
    public static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly List<(string Text, bool IsStderr)> _chunks = [];
    private long _sizeBytes;

    public void Write(string text, bool isStderr)
    {
        ChunkRecord[] record = [ChunkRecord.Of(Start.AddSeconds(_chunks.Count), _sizeBytes, isStderr)];
        _sizeBytes += Encoding.UTF8.GetByteCount(text);
        File.AppendAllBytes(ChunkIndex.PathOf(stem), MemoryMarshal.AsBytes(record.AsSpan()));
        File.AppendAllText(stem + ".log", text);
        _chunks.Add((text, isStderr));
    }

    /// <summary>Writes a few lines to one stream. The last one may be unfinished.</summary>
    public void WriteRandom(Random random, int lineBytesMax)
    {
        var text = new StringBuilder();
        for (var line = random.Next(3); line >= 0; line--)
        {
            text.Append((char)('a' + random.Next(26)), random.Next(1, lineBytesMax));
            if (random.Next(3) > 0) text.Append('\n');
        }

        Write(text.ToString(), isStderr: random.Next(2) == 0);
    }

    public string TextOf(bool isStderr) =>
        string.Concat(_chunks.Where(one => one.IsStderr == isStderr).Select(one => one.Text));
}
