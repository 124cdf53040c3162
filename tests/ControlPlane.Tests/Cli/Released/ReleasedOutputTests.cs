using ControlPlane.Cli;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli.Released;

/// <summary>
/// A released column keeps its position, a JSON field its name and type, and a command its exit code. The file has
/// command lines, each followed by what the last release printed. <c>RECORD_RELEASE=1</c> rewrites the latter.
/// </summary>
public sealed class ReleasedOutputTests
{
    private const string ListPath = "tests/ControlPlane.Tests/Cli/Released/released-output.txt";

    // These print API objects, which have their own guarantees, or the lines of `logs`.
    private static readonly string[] NotRecorded = ["deploy", "job run", "job logs", "watch"];

    [Fact]
    public void Every_command_that_prints_json_is_listed()
    {
        var root = CommandRunner.NewTree();
        var listed = Read().Where(one => one.Line.Contains("-o json"))
            .Select(one => root.Parse(one.Line).CommandResult.Command).ToHashSet();
        var missing = CommandRunner.Walk(root)
            .Where(one => one.Command.Options.OfType<OutputOption>().Any() && !listed.Contains(one.Command));
        Assert.Equal(NotRecorded, missing.Select(one => string.Join(' ', one.Path)));
    }

    [Theory]
    [InlineData("A   B\n", "A   B   C\n", true)]
    [InlineData("A   B\n", "A   C   B\n", false)]
    [InlineData("""{"a":null,"b":[]}""", """{"b":[{"c":1}],"a":1,"d":1}""", true)]
    [InlineData("""{"a":1}""", """{"a":"1"}""", false)]
    [InlineData("""{"a":null}""", """{"ab":null}""", false)]
    public void Only_additions_are_compatible(string before, string after, bool isCompatible) =>
        Assert.Equal(isCompatible, !Lost(OutputShape.Of(new(0, before, "")), new(0, after, "")).Any());

    [Fact(Explicit = true)]
    public async Task No_released_column_field_or_exit_code_has_changed()
    {
        var isRecording = Environment.GetEnvironmentVariable("RECORD_RELEASE") == "1";
        await using var cluster = new SampleCluster(usesBinary: isRecording);
        await cluster.StartAsync();
        var failures = new List<string>();
        var recorded = new List<string>();
        foreach (var (line, facts) in Read())
        {
            var result = await cluster.RunAsync(line);
            recorded.AddRange([$"$ {line}", .. OutputShape.Of(result)]);
            var lost = string.Join("; ", Lost(facts, result));
            var printsJson = result is { ExitCode: 0, Output: ['{', ..] };
            if (line.EndsWith("-o json") && !printsJson) failures.Add($"`{line}` has printed no JSON: {result}");
            if (lost.Length > 0) failures.Add($"`{line}` has lost: {lost}\n{result}");
        }

        Assert.True(failures.Count == 0, string.Join('\n', failures));
        if (isRecording) File.WriteAllLines(Path.Combine(Repository.Root, ListPath), recorded);
    }

    private static IEnumerable<string> Lost(IEnumerable<string> facts, Finished result)
    {
        var current = OutputShape.Of(result).ToList();
        return facts.Where(fact => !current.Exists(one => OutputShape.Implies(one, fact)));
    }

    private static IEnumerable<(string Line, string[] Facts)> Read() =>
        from block in $"\n{Repository.Read(ListPath)}".Split("\n$ ", StringSplitOptions.RemoveEmptyEntries)
        let lines = block.Split('\n', StringSplitOptions.RemoveEmptyEntries)
        select (lines[0], lines[1..]);
}
