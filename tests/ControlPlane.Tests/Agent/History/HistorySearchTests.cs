using System.Buffers;
using System.Text;
using ControlPlane.Agent.History;
using ControlPlane.Agent.Logs;
using ControlPlane.Harness;
using ControlPlane.Tests.Agent.Logs;

namespace ControlPlane.Tests.Agent.History;

public sealed class HistorySearchTests : IDisposable
{
    private static readonly DateTimeOffset Start = TwoStreamLog.Start;
    private static readonly NamespaceIdentity Team = new("uid", Start);
    private static readonly HistoryQuery All = new("team");

    private readonly Scratch _data = new();
    private HistoryStore _store;

    public HistorySearchTests() => _store = new(_data.DirectoryPath) { FindNamespace = _ => Team };

    public void Dispose() => _data.Dispose();

    [Theory]
    [InlineData(1, 20, true)]
    [InlineData(2, 3000, true)]
    [InlineData(3, 20_000, true)]
    [InlineData(4, 3000, false)]
    public void Every_query_selects_from_the_same_lines_in_both_directions(int seed, int lineBytesMax, bool isIndexed)
    {
        var random = new Random(seed);
        var log = new TwoStreamLog(_data["run"]);
        for (var chunk = 0; chunk < 300; chunk++) log.WriteRandom(random, lineBytesMax);
        log.Write("unfinished", isStderr: true);
        if (!isIndexed) File.Delete(ChunkIndex.PathOf(_data["run"]));
        _store.Add(new("id", "team", Start) { Pod = "p", From = Start, To = Start.AddHours(1) }, _data["run"]);
        var all = Read(All);
        Assert.Equal(File.ReadAllText(_data["run.log"]).Replace("\n", "").Length, all.Sum(line => line.Text.Length));

        for (var round = 0; round < 12; round++)
        {
            var query = All with
            {
                Since = round % 2 == 0 ? null : Start.AddSeconds(random.Next(150)),
                Until = round % 3 == 0 ? null : Start.AddSeconds(random.Next(150, 300)),
                Grep = round < 6 ? null : $"{(char)('A' + random.Next(26))}",
            };
            var expected = all.FindAll(line => query.Covers(line.Time) && query.Matches(line.Text));
            Assert.Equal(expected, Read(query));
            Assert.Equal(expected, ReadInBlocks(query));
            var tail = round == 0 ? int.MaxValue : random.Next(300);
            Assert.Equal(expected.TakeLast(tail).Reverse(), Read(query with { Tail = tail }));
        }
    }

    [Theory]
    [InlineData(1, 2)]
    [InlineData(2, 30)]
    [InlineData(3, 1000)]
    public void Skipping_and_sending_blocks_equal_reading_each_line(int seed, int chunksPerStream)
    {
        string[] rare = ["DeadLock", "dead\e[1;31m\e[Klock", "dead\nlock", "ОШИБКА", "Größe", "\e", "dead\e[lock"];
        var random = new Random(seed);
        var text = string.Concat(Enumerable.Range(0, 6000).Select(_ => random.Next(60) == 0
            ? rare[random.Next(rare.Length)] : new string('x', random.Next(60)) + "\n"));
        var log = new TwoStreamLog(_data["run"]);
        var isStderr = false;
        for (var start = 0; start < text.Length;)
        {
            var chunk = text.Substring(start, Math.Min(random.Next(1, 500), text.Length - start));
            isStderr ^= random.Next(chunksPerStream) == 0;
            log.Write(chunk, isStderr);
            start += chunk.Length;
            if (random.Next(100) > 0) continue;
            log.Write("dead", isStderr);
            log.Write("between\n", !isStderr);
            log.Write("lock\n\n50%\r100%\r\n", isStderr);
        }

        log.Write("\n", isStderr);
        File.AppendAllBytes(_data["run.log"], [0xff, .. "\nafter an invalid byte\n"u8]);
        _store.Add(new("id", "team", Start) { Pod = "p", From = Start, To = Start.AddHours(1) }, _data["run"]);
        var all = Read(All);
        Assert.Equal(all, ReadInBlocks(All));
        Assert.InRange(Read(All with { AllowsBlocks = true }).Count, 1, all.Count / 2);
        foreach (var wanted in (string[])["deadlock", "ошибка", "GRÖßE"])
        {
            var expected = all.FindAll(
                line => line.Text.Replace("\e[1;31m\e[K", "").Contains(wanted, StringComparison.OrdinalIgnoreCase));
            var query = All with { Grep = wanted };
            Assert.NotEmpty(expected);
            Assert.Equal(expected, Read(query));
            Assert.Equal(Enumerable.Reverse(expected), Read(query with { Tail = 10_000 }));
        }
    }

    [Theory]
    [InlineData("error: disk", true)]
    [InlineData("31m", false)]
    [InlineData("\e[31m", true)]
    public void Color_codes_count_only_for_a_string_that_has_one(string wanted, bool isFound) =>
        Assert.Equal(isFound, new LogGrep(wanted).IsIn("\e[31mERROR\e[0m: disk\e["));

    [Fact]
    public async Task The_longest_lines_are_sent_in_bounded_chunks()
    {
        var text = new string('x', 256 << 10);
        _store.Append("team", "shop", "web", [(Start, text)]);
        using var source = _store.Open(_store.All()[0])!;
        var token = TestContext.Current.CancellationToken;
        var sizes = await LogReader
            .ReadAsync(source, LineSelection.Everything, TimeProvider.System, () => true, null, token)
            .Select(chunk => chunk.Length).ToListAsync(token);
        Assert.Equal([65_536, 65_536, 65_536, 65_536, 1], sizes);
    }

    [Fact]
    public void An_unfinished_line_is_not_older_than_the_lines_before_it()
    {
        var log = new TwoStreamLog(_data["run"]);
        log.Write("Applying 0007...", isStderr: false);
        log.Write("Traceback\n", isStderr: true);
        _store.Add(new("id", "team", Start) { Pod = "p", From = Start, To = Start.AddHours(1) }, _data["run"]);

        var lines = Read(All);
        Assert.Equal(["Traceback", "Applying 0007..."], lines.Select(line => line.Text));
        Assert.Equal(lines[0].Time, lines[1].Time);
    }

    [Fact]
    public void Sources_merge_by_time_after_a_restart_and_metrics_stay_apart()
    {
        _store.Append("team", "shop", "a", [(Start.AddSeconds(-1), "early"), (Start, "1"), (Start.AddHours(2), "3")]);
        _store.Append("team", "shop", "b", [(Start.AddHours(1), "2\n2")]);
        _store.Append("team", "shop", HistoryQuery.Metrics, [(Start, "cpu")]);
        File.WriteAllText(_data["history/team/torn.json"], "");
        _store = new(_data.DirectoryPath);
        _store.Load();

        Assert.Equal(["1", "2 2", "3"], Read(All).Select(line => line.Text));
        Assert.Equal("3", Assert.Single(Read(All with { Tail = 1 })).Text);
        Assert.Equal("cpu", Assert.Single(Read(All with { Source = HistoryQuery.Metrics })).Text);
        Assert.Empty(Read(All with { App = "other" }));
        Assert.Empty(Read(All, Team with { Uid = "created in the same second" }));
        Assert.False(File.Exists(_data["history/team/torn.json"]));
    }

    [Fact]
    public void A_gap_is_reported_only_to_queries_that_reach_it()
    {
        _store.Append("team", "shop", "web", [(Start, "old")]);
        _store.Evict(Assert.Single(_store.All()));
        _store.Append("team", "shop", "web", [(Start.AddHours(1), "new")]);

        Assert.Equal([HistoryKind.Gap, HistoryKind.Output], Read(All).Select(line => line.Kind));
        Assert.Single(Read(All with { Since = Start.AddMinutes(1) }));
        Assert.Single(Read(All with { Tail = 1 }));
    }

    [Fact]
    public void A_rotated_log_reports_its_gap_and_no_partial_line()
    {
        var lines = Enumerable.Range(0, 1100).Select(index => (Start.AddSeconds(index), new string('x', 999)));
        var end = LogFiles.Append(_data["run"], lines, Start);
        File.WriteAllBytes(_data["run.floor"], [0]);
        _store.Add(new("id", "team", Start) { Pod = "p", From = Start, To = end }, _data["run"]);

        var read = Read(All);
        Assert.Equal(HistoryKind.Gap, read[0].Kind);
        Assert.Equal(Enumerable.Repeat(999, 51), read.Skip(1).Select(line => line.Text.Length));
        Assert.Equal(Enumerable.Reverse(read), Read(All with { Tail = 100 }));
    }

    [Fact]
    public async Task A_canceled_search_stops_and_frees_its_place()
    {
        _store.Append("team", "shop", "web", [(Start, "line")]);
        var search = new HistorySearch(_store, _ => _store.All(), TimeProvider.System);
        var request = new HistoryRequest(All, Team);
        using var cancel = new CancellationTokenSource();
        var stalled = Enumerable.Range(0, 17).Select(_ => search.ServeAsync(
            request, (_, token) => new TaskCompletionSource().Task.WaitAsync(token), cancel.Token)).ToList();
        Assert.Equal(429, (await stalled[^1])?.Code);

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(stalled));
        var sent = new MemoryStream();
        await search.ServeAsync(
            request, (chunk, token) => sent.WriteAsync(chunk, token).AsTask(), TestContext.Current.CancellationToken);
        Assert.Contains("\"text\":\"line\"", Encoding.UTF8.GetString(sent.ToArray()));
    }

    private static List<HistoryLine> Transfer(List<HistoryLine> sent, HistoryDecoder decoder)
    {
        var bytes = new ArrayBufferWriter<byte>();
        sent.ForEach(new HistoryEncoder(bytes, isCompact: true).Write);
        decoder.Add(bytes.WrittenMemory);
        var received = new List<HistoryLine>();
        while (decoder.Read() is { } line) received.Add(line);
        return received;
    }

    // From the agent through a server to a client.
    private List<HistoryLine> ReadInBlocks(HistoryQuery query) =>
        Transfer(Transfer(Read(query with { AllowsBlocks = true }), new() { KeepsBlocks = true }), new());

    private List<HistoryLine> Read(HistoryQuery query, NamespaceIdentity? identity = null)
    {
        var search = new HistorySearch(_store, _ => _store.All(), TimeProvider.System);
        return [.. search.Read(new(query, identity ?? Team)).OfType<HistoryLine>()];
    }
}
