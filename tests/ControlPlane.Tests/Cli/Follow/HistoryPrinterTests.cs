using System.Threading.Channels;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Client.Http;

namespace ControlPlane.Tests.Cli.Follow;

public sealed class HistoryPrinterTests
{
    private static readonly HistoryLine Line =
        new(DateTimeOffset.UnixEpoch, HistoryKind.Output, "hi") { Node = "n1", Pod = "p", Container = "c" };

    private readonly StringWriter _output = new();

    [Theory]
    [InlineData(1, "down", false, true)]
    [InlineData(2, "down", false, false)]
    [InlineData(null, "down", false, false)]
    [InlineData(1, "down", true, false)]
    public async Task A_search_fails_only_if_no_node_responded(int? agents, string reason, bool hasLine, bool fails)
    {
        List<HistoryLine> lines = [Line with { Kind = HistoryKind.Start, AgentCount = agents }];
        if (hasLine) lines.Add(Line);
        lines.Add(Line with { Kind = HistoryKind.MissingNode, Text = reason });
        var error = await Record.ExceptionAsync(() => PrintAsync(lines));
        Assert.Equal(fails ? typeof(UserException) : null, error?.GetType());
    }

    [Fact]
    public async Task Json_has_one_object_for_each_line()
    {
        await PrintAsync([Line]);
        Assert.Matches("""^{"time":"1970-01-01T00:00:00[.0]*Z","kind":"output","source":null,"node":"n1","""
            + "\"pod\":\"p\",\"container\":\"c\",\"text\":\"hi\"}$", _output.ToString());
    }

    [Fact]
    public async Task A_tail_of_long_lines_ends_at_its_budget_with_a_notice()
    {
        var lines = AsyncEnumerable.Repeat(Line with { Text = new string('x', 256 << 10) }, 2000);
        var tail = await lines.WithinBudget(HistoryTail.ServerBytesMax)
            .ToListAsync(TestContext.Current.CancellationToken);
        Assert.Equal(31, tail.Count(line => !line.IsNotice));
        Assert.StartsWith("earlier lines are left out", tail[^1].Describe());
    }

    [Fact]
    public async Task Lines_are_printed_before_a_wait_and_before_an_error()
    {
        var lines = Channel.CreateUnbounded<HistoryLine>();
        var terminal = new Terminal(_output, TextWriter.Null, TextReader.Null);
        var printer = new HistoryPrinter(terminal, (_, stop) => lines.Reader.ReadAllAsync(stop), new(false, false));
        lines.Writer.TryWrite(Line);
        var printing = printer.PrintAsync(new("default"), follows: false, TestContext.Current.CancellationToken);
        Assert.Equal("p | hi\n", _output.ToString());

        lines.Writer.TryWrite(Line with { Kind = HistoryKind.Event, Offset = 1 });
        lines.Writer.Complete(new IOException());
        await Assert.ThrowsAsync<IOException>(() => printing);
        Assert.Equal("p | hi\np * hi\n", _output.ToString());
    }

    private Task PrintAsync(List<HistoryLine> lines)
    {
        var terminal = new Terminal(_output, TextWriter.Null, TextReader.Null);
        var printer = new HistoryPrinter(terminal, (_, _) => lines.ToAsyncEnumerable(), new LogFormat(false, true));
        return printer.PrintAsync(new("default"), follows: false, TestContext.Current.CancellationToken);
    }
}
