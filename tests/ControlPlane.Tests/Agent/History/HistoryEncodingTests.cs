using System.Buffers;
using System.Text;
using System.Text.Json;

namespace ControlPlane.Tests.Agent.History;

public sealed class HistoryEncodingTests
{
    private const string Description = "=0 {\"time\":\"2026-01-01T00:00:00Z\",\"kind\":\"Output\",\"text\":\"\"}\n";

    [Theory]
    [InlineData(false, 3, 50)]
    [InlineData(true, 3, 1)]
    [InlineData(true, 5 * HistoryEncoder.SlotCount, 1000)]
    public void Both_forms_return_the_same_lines_in_chunks_of_any_size(bool isCompact, int logCount, int chunkBytes)
    {
        string[] texts = ["", " a ", "+0 1 2 x", Description, "two\nlines", "\e[0m\r\0", "größe 😀", "{"];
        var random = new Random(logCount);
        var lines = Enumerable.Range(0, 2500).Select(index => new HistoryLine(
            DateTimeOffset.UnixEpoch.AddTicks(random.Next()),
            index % 20 == 0 ? HistoryKind.Event : HistoryKind.Output, texts[random.Next(texts.Length)])
        {
            Log = $"{random.Next(logCount)}",
            Node = $"n{random.Next(2)}",
            Offset = random.NextInt64(),
        }).ToList();
        var output = new ArrayBufferWriter<byte>();
        lines.ForEach(new HistoryEncoder(output, isCompact).Write);

        Assert.Equal(lines, Decode(output.WrittenSpan.ToArray(), chunkBytes));
        var records = Encoding.UTF8.GetString(output.WrittenSpan).TrimEnd('\n').Split('\n');
        Assert.Equal(isCompact, records.Any(record => record[0] != '{'));
    }

    [Theory]
    [InlineData("+1 1 1 unknown slot\n")]
    [InlineData("+0 -1 1 x\n")]
    [InlineData("+0 9000000000000000000 1 x\n")]
    [InlineData("+0 1\n")]
    [InlineData("=2 {}\n")]
    [InlineData("*0 1 1 unended\n")]
    [InlineData("null\n")]
    [InlineData("+0 1 1 truncated")]
    public void A_malformed_record_is_an_error(string record) =>
        Assert.Throws<JsonException>(() => Decode(Encoding.UTF8.GetBytes(Description + record), 100));

    [Fact]
    public void A_description_holds_the_longest_names()
    {
        var name = new string('n', 253);
        var line = new HistoryLine(DateTimeOffset.MaxValue, HistoryKind.Output, "text")
        {
            Log = name,
            Node = name,
            Source = name,
            Pod = name,
            Container = name,
            Offset = long.MaxValue,
        };
        var output = new ArrayBufferWriter<byte>();
        new HistoryEncoder(output, isCompact: true).Write(line);
        Assert.Equal([line], Decode(output.WrittenSpan.ToArray(), 100));
    }

    [Fact]
    public void An_oversized_record_is_rejected_before_its_end()
    {
        var decoder = new HistoryDecoder();
        decoder.Add(new byte[3 << 20]);
        Assert.Throws<JsonException>(decoder.Read);
    }

    private static List<HistoryLine> Decode(byte[] bytes, int chunkBytes)
    {
        var decoder = new HistoryDecoder();
        var lines = new List<HistoryLine>();
        foreach (var chunk in bytes.Chunk(chunkBytes))
        {
            decoder.Add(chunk);
            while (decoder.Read() is { } line) lines.Add(line);
        }

        decoder.Complete();
        return lines;
    }
}
