using System.Text.Json.Nodes;
using System.Xml.Linq;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Tests.TraceReplay;

public sealed class UsageReplayTests : IDisposable
{
    private readonly StringWriter _out = new();
    private readonly string _directory = Directory.CreateTempSubdirectory("usage").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    // The sum of the CPU is 30, 80 and 30 of 200 in the three hours, so the predictions are 40 and 90.
    [Fact]
    public async Task A_burst_exceeds_the_prediction_once_and_is_then_remembered()
    {
        Write("a", Enumerable.Range(0, 36).Select(line => line == 20 ? "60 20" : "10 20"));
        Write("b", Enumerable.Repeat("20.0,3e1\r", 36).Prepend("CPU %,Memory %"));
        var chart = Path.Combine(_directory, "chart.svg");
        Assert.Equal(0, await RunAsync("-o", "json", "--svg", chart));
        var report = JsonNode.Parse(_out.ToString())!;
        Assert.Equal([67.5, 72.5, 50], report["cpu"]!.AsObject().Select(field => (double)field.Value!));
        Assert.Equal([70, 75, 0], report["memory"]!.AsObject().Select(field => (double)field.Value!));
        Assert.Contains("cpu: 67.5% freed", XDocument.Load(chart).Root!.Value);
    }

    [Theory]
    [InlineData("17,1 9,9", 24, "b:1: cannot read \"17,1 9,9\"")]
    [InlineData("NaN 1", 24, "b:1: cannot read")]
    [InlineData("-1 1", 24, "b:1: cannot read")]
    [InlineData("#DIV/0!,1", 24, "b:1: cannot read")]
    [InlineData("1 1", 23, "needs at least 24")]
    [InlineData("1 1", 25, "cut all files to the same period")]
    public async Task A_malformed_trace_is_rejected(string line, int count, string message)
    {
        Write("a", Enumerable.Repeat("1 1", 24));
        Write("b", Enumerable.Repeat(line, count));
        Assert.Equal(1, await RunAsync());
        Assert.Contains(message, _out.ToString());
    }

    private void Write(string name, IEnumerable<string> lines) =>
        File.WriteAllLines(Path.Combine(_directory, name), lines);

    private Task<int> RunAsync(params string[] more)
    {
        var terminal = new Terminal(_out, _out, new StringReader(""));
        return CommandTree.RunAsync(
            CommandTree.Create(terminal), ["simulate", "--usage", _directory, .. more], terminal);
    }
}
