using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>Checks conventions by searching the source text.</summary>
public sealed partial class TidyTests
{
    private static readonly string[] CodeDirectories = ["src", "tests", "benchmarks"];

    [Fact]
    public void A_todo_carries_an_issue_number()
    {
        var open = Lines(".cs").Where(line => OpenWork().IsMatch(line.Text)
            && !line.Text.Contains("nameof") && !line.Path.EndsWith("TidyTests.cs"))
            .Where(line => !IssueNumber().IsMatch(line.Text));
        Assert.Empty(open.Select(line => line.ToString()));
    }

    [Fact]
    public void No_catch_block_is_empty()
    {
        var empty = CodeFiles(".cs").Where(path => EmptyCatch().IsMatch(Repository.Read(path)));
        Assert.Empty(empty);
    }

    [Fact]
    public void Tests_wait_for_states_and_never_for_durations()
    {
        // The first polls for a state. The nemesis and the visitors' drill have faults of a given duration, and
        // the soak test measures at intervals.
        string[] exempt =
        [
            "tests/ControlPlane.Harness/Eventually.cs", "tests/ControlPlane.Conformance/Visitors/Visits.cs",
            "tests/ControlPlane.Nemesis/", "tests/ControlPlane.Tests/Architecture/TidyTests.cs",
            "tests/ControlPlane.Conformance/Soak/",
        ];
        var waits = Lines(".cs")
            .Where(line => line.Path.StartsWith("tests/") && !exempt.Any(line.Path.StartsWith))
            .Where(line => ClockWait().IsMatch(line.Text));
        Assert.Empty(waits.Select(line => line.ToString()));
    }

    [Fact]
    public void Waits_that_expect_success_have_no_timeout_of_their_own()
    {
        // The nemesis bounds the calls that its faults may block.
        string[] exempt = ["tests/ControlPlane.Nemesis/", "tests/ControlPlane.Tests/Architecture/TidyTests.cs"];
        var timeouts = Lines(".cs")
            .Where(line => line.Path.StartsWith("tests/") && !exempt.Any(line.Path.StartsWith))
            .Where(line => OwnTimeout().IsMatch(line.Text) || KubectlWaitWithoutFlag().IsMatch(line.Text));
        Assert.Empty(timeouts.Select(line => $"use TestTimeout, or Eventually.Within for a promised time: {line}"));
    }

    [Fact]
    public void Tests_of_time_and_memory_run_alone()
    {
        // It compares two peaks of the same processes, in .ci/long.
        const string Exempt = "BackupDrillTests.Volumes.cs";
        static IEnumerable<string> Unmarked(string project, string measurement, string mark) =>
            from path in Repository.Files($"tests/ControlPlane.{project}", ".cs")
            let text = Repository.Read(path)
            where Regex.IsMatch(text, measurement) && !text.Contains(mark) && !path.EndsWith(Exempt)
            select $"add {mark} to {path}";

        Assert.Empty(Unmarked("Conformance",
            @"(?s)(Stopwatch\.|VmHWM|ResidentBytes|ProcessorTime).*Assert\.InRange", """[Trait("Runs", "Alone")]"""));
        Assert.Empty(Unmarked("Conformance", @"Eventually\.Within\(", """[Trait("Runs", "Alone")]"""));
        Assert.Empty(Unmarked("Tests",
            @"GC\.GetTotalMemory\(|Eventually\.Within\(", "[Collection(nameof(AloneInTheProcess))]"));
    }

    [Fact]
    public void Property_tests_are_seeded()
    {
        var unseeded = Repository.Files("tests", ".cs").Where(path => !path.EndsWith("/PropertyTest.cs")
            && Regex.IsMatch(Repository.Read(path), @"(?ms)^using CsCheck;.*\.Sample\w*\("));
        Assert.Empty(unseeded.Select(path => $"use ForAll instead of Sample: {path}"));
    }

    // The build checks the other style rules. For this one, `dotnet format` would have to compile everything again.
    [Fact]
    public void Usings_are_sorted_with_System_first()
    {
        static bool IsSorted(string path)
        {
            var names = UsingDirective().Matches(Repository.Read(path)).Select(match => match.Groups[1].Value).ToList();
            var sorted = names.OrderBy(name => name.Split('.')[0] != "System")
                .ThenBy(name => name, StringComparer.OrdinalIgnoreCase);
            return names.SequenceEqual(sorted);
        }

        Assert.Empty(CodeFiles(".cs").Where(path => !IsSorted(path)).Select(path => $"run dotnet format on {path}"));
    }

    [Fact]
    public void No_file_has_more_than_600_lines()
    {
        var files = CodeFiles(".cs")
            .Select(path => (path, lines: Repository.Read(path).Count(character => character == '\n')))
            .Where(file => file.lines > 600);
        Assert.Empty(files);
    }

    [Fact]
    public void No_line_in_src_has_more_than_120_characters()
    {
        var lines = LongLines().Where(line => line.Path.StartsWith("src/")).ToList();
        Assert.True(lines.Count == 0, string.Join('\n', lines));
    }

    [Fact]
    public void Tests_and_benchmarks_gain_no_lines_over_120_characters()
    {
        // Lower this when you wrap existing lines. Never raise it.
        const int CountMax = 385;
        Assert.InRange(LongLines().Count(line => !line.Path.StartsWith("src/")), 0, CountMax);
    }

    // Numbers in API objects come from clients, and converting 2^63 seconds to a TimeSpan throws.
    [Fact]
    public void Only_literals_become_times_without_a_bound()
    {
        string[] withoutObjects = ["Raft/", "Store/", "Wal/", "Replica/", "Etcd/"];
        // The helper itself, and a calendar's own arithmetic on minutes and days.
        string[] exempt = ["Quantities/Saturating.cs", "Schedules/CronSchedule.cs"];
        var open = Lines(".cs")
            .Where(line => line.Path.StartsWith("src/") && !exempt.Any(line.Path.EndsWith))
            .Where(line => !withoutObjects.Any(project => line.Path.StartsWith($"src/ControlPlane.{project}")))
            .Where(line => UnboundTime().IsMatch(line.Text));
        Assert.Empty(open.Select(line => $"use Saturating.Seconds or Saturating.Add: {line}"));
    }

    [Fact]
    public void No_host_or_listener_stores_a_task()
    {
        const string listens = @"\.Listen\(|\bTcpListener\b|\.Accept(Socket)?Async\(|\.ReceiveFromAsync\(";

        // The Raft loop has its own handler of fatal errors.
        var owners = Repository.Files("src", ".cs")
            .Where(path => path.EndsWith("Host.cs") || Regex.IsMatch(Repository.Read(path), listens))
            .Where(path => !path.EndsWith("/ReplicaHost.cs")).ToHashSet();
        var fields = Lines(".cs").Where(line => owners.Contains(line.Path)
            && Regex.IsMatch(line.Text, @"(?<!Func<.*)\bTask(\?|\[\]|>)? _\w+"));
        Assert.Empty(fields.Select(line => $"register the task with a TaskSupervisor: {line}"));
    }

    [Fact]
    public void One_catch_block_turns_a_404_into_null()
    {
        // Its null is not a missing object: it means that a write needs no retry.
        const string Exempt = "src/ControlPlane.Agent/Pods/StatusWriter.cs";
        var catching = Repository.Files("src", ".cs", ".razor")
            .Where(path => path != Exempt && NotFoundAsNull().IsMatch(Repository.Read(path)));
        Assert.Equal(["src/ControlPlane.Client/ResourceClientExtensions.cs"], catching);
    }

    [Fact]
    public void Phases_are_named_by_their_constants()
    {
        var literals = Repository.Files("src", ".cs", ".razor")
            .SelectMany(path => PhaseLiteral().Matches(Repository.Read(path)).Select(match => $"{path}: {match}"));
        Assert.Empty(literals.Select(literal => $"use PodPhase or one of its siblings: {literal}"));
    }

    [Fact]
    public void No_file_contains_a_developer_path()
    {
        var leaks = CodeFiles(".cs", ".md", ".csproj", ".props", ".yaml", ".json", ".txt")
            .Concat(Repository.Files("docs", ".md")).Append("README.md").Append("CONTRIBUTING.md")
            .Where(path => !path.EndsWith("TidyTests.cs"))
            .Where(path => MachinePath().IsMatch(Repository.Read(path)));
        Assert.Empty(leaks);
    }

    [Fact]
    public void Every_served_live_kind_has_an_example()
    {
        var examples = string.Join('\n', Repository.Files("manifests", ".yaml").Select(Repository.Read));
        string[] made = ["Event", "Binding", "Endpoints", "EndpointSlice", "ControllerRevision",
            "Node", "ComponentStatus"];
        var missing = KindTable.Served.All
            .Where(resource => resource.Verbs.Contains("create") && !made.Contains(resource.Kind.Kind))
            .Select(resource => resource.Kind.Kind).Where(kind => !kind.EndsWith("Review", StringComparison.Ordinal))
            .Where(kind => !Regex.IsMatch(examples, $@"^\s*kind: {kind}\s*$", RegexOptions.Multiline))
            .Distinct();
        Assert.Empty(missing);
    }

    private static IEnumerable<Line> LongLines() => Lines(".cs").Where(line => line.Text.Length > 120);

    private static IEnumerable<string> CodeFiles(params string[] endings) =>
        CodeDirectories.SelectMany(directory => Repository.Files(directory, endings));

    private static IEnumerable<Line> Lines(string ending) => CodeFiles(ending)
        .SelectMany(path => Repository.Read(path).Split('\n').Select((text, index) => new Line(path, index + 1, text)));

    private sealed record Line(string Path, int Number, string Text)
    {
        public override string ToString() => $"{Path}:{Number}: {Text.Trim()}";
    }

    [GeneratedRegex(@"(TimeSpan\.From|\.Add)(Milliseconds|Seconds|Minutes|Hours|Days)\((?!-?[0-9._]+\))")]
    private static partial Regex UnboundTime();

    [GeneratedRegex(@"\b(TODO|FIXME|HACK|NotImplementedException)\b")]
    private static partial Regex OpenWork();

    [GeneratedRegex(@"(?m)^using ([\w.]+);$")]
    private static partial Regex UsingDirective();

    [GeneratedRegex(@"#\d+")]
    private static partial Regex IssueNumber();

    [GeneratedRegex(@"catch(\s*\([^)]*\))?(\s*when\s*\([^)]*\))?\s*\{\s*\}")]
    private static partial Regex EmptyCatch();

    [GeneratedRegex(@"Task\.Delay|Thread\.Sleep|new PeriodicTimer")]
    private static partial Regex ClockWait();

    // A --timeout of up to 10 s is one that the test expects to expire.
    [GeneratedRegex(@"--timeout[= "",]+(\d+[mh]|(?!10s)\d{2,}s)|\bTimeout = \d+_000"
        + @"|(\.WaitAsync|\.CancelAfter|CancellationTokenSource( \w+ = new)?)"
        + @"\((\d|TimeSpan\.From|(?!TestTimeout)([A-Z][\w.]*)?(Timeout|Deadline)\b)")]
    private static partial Regex OwnTimeout();

    // In a script, nothing else replaces kubectl's 30 s.
    [GeneratedRegex(@"^(?!\s*(//|const ))(?!.*TestTimeout\.Flag).*kubectl wait ")]
    private static partial Regex KubectlWaitWithoutFlag();

    [GeneratedRegex(@"(?<![\w.])/(root|work|farm)/\w")]
    private static partial Regex MachinePath();

    [GeneratedRegex(@"catch \(ApiException \w+\)\s+when \([^{]*(IsNotFound|404)[^{]*\{(\s*//.*)*\s*return null;")]
    private static partial Regex NotFoundAsNull();

    // Only after the word "phase", because conditions and event reasons use some of the same words.
    [GeneratedRegex(@"[Pp]hase\b.*""(Pending|Running|Succeeded|Failed|Skipped"
        + @"|Bound|Lost|Available|Released|Active|Terminating)""")]
    private static partial Regex PhaseLiteral();
}
