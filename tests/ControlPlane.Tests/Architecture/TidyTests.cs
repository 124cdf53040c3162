using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds;

namespace ControlPlane.Tests.Architecture;

/// <summary>Reads the sources as text and keeps small promises.</summary>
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
        // The nemesis is a program and no test: its faults last as long as the seed says.
        var waits = Lines(".cs")
            .Where(line => line.Path.StartsWith("tests/") && !line.Path.StartsWith("tests/ControlPlane.Nemesis/"))
            .Where(line => ClockWait().IsMatch(line.Text) && !line.Path.EndsWith("TidyTests.cs"));
        Assert.Empty(waits.Select(line => line.ToString()));
    }

    [Fact]
    public void No_type_has_become_a_country()
    {
        var countries = CodeFiles(".cs")
            .Select(path => (path, lines: Repository.Read(path).Count(character => character == '\n')))
            .Where(file => file.lines > 600);
        Assert.Empty(countries);
    }

    // Name the actor instead: the caller, the leader, a follower, the agent.
    [Fact]
    public void Comments_hide_the_actor_no_more_often_than_they_did() =>
        AssertCeiling("hiding pronouns", source => Prose.CommentsOf(source).Sum(Prose.HidingPronounCount));

    [Fact]
    public void There_are_no_more_lines_over_120_characters_than_there_were() =>
        AssertCeiling("long lines", Prose.LongLineCount);

    // Where objects are read, a number comes from a client, and 2^63 seconds end the process that trusts them.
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

    // By default a handshake downloads from any address that the other side's certificate names.
    [Fact]
    public void Every_http_client_says_how_it_checks_certificates()
    {
        // It speaks without TLS, through a socket file.
        const string Exempt = "Runtimes/Cri/CriClient.cs";
        var careless = Repository.Files("src", ".cs").Where(path => !path.EndsWith(Exempt)
            && Repository.Read(path) is var source
            && source.Contains("SocketsHttpHandler") && !source.Contains("SslOptions ="));
        Assert.Empty(careless.Select(path => $"set SslOptions with ClientTls or Trust: {path}"));
    }

    [Fact]
    public void No_file_names_a_path_of_a_machine()
    {
        var leaks = CodeFiles(".cs", ".md", ".csproj", ".props", ".yaml", ".json", ".txt")
            .Concat(Repository.Files("docs", ".md")).Append("README.md").Append("CONTRIBUTING.md")
            .Where(path => !path.EndsWith("TidyTests.cs"))
            .Where(path => MachinePath().IsMatch(Repository.Read(path)));
        Assert.Empty(leaks);
    }

    [Fact]
    public void Every_decision_has_a_number_of_its_own()
    {
        var numbers = Repository.Files("docs/internals/adr", ".md").Select(path => Path.GetFileName(path)[..4]).ToList();
        Assert.Equal(numbers.Distinct(), numbers);
    }

    [Fact]
    public void Links_in_documents_lead_somewhere()
    {
        var broken = Repository.Files("docs", ".md").Append("README.md").Append("CONTRIBUTING.md")
            .SelectMany(path => Link()
                .Matches(Repository.Read(path)).Select(match => (path, target: match.Groups["target"].Value)))
            .Where(link => !link.target.Contains("://") && !link.target.StartsWith('#'))
            .Where(link => !Exists(
                Path.Combine(Repository.Root, Path.GetDirectoryName(link.path)!, link.target.Split('#')[0])));
        Assert.Empty(broken);
    }

    [Fact]
    public void Every_served_live_kind_has_an_example()
    {
        var examples = string.Join('\n', Repository.Files("manifests", ".yaml").Select(Repository.Read));
        string[] made = ["Event", "Binding", "Endpoints", "EndpointSlice", "ControllerRevision",
            "Node", "SelfSubjectReview", "SelfSubjectAccessReview", "SelfSubjectRulesReview", "ComponentStatus"];
        var missing = KindTable.Served.All
            .Where(resource => resource.Verbs.Contains("create") && !made.Contains(resource.Kind.Kind))
            .Select(resource => resource.Kind.Kind)
            .Where(kind => !Regex.IsMatch(examples, $@"^\s*kind: {kind}\s*$", RegexOptions.Multiline))
            .Distinct();
        Assert.Empty(missing);
    }

    private static void AssertCeiling(string what, Func<string, int> countIn)
    {
        var countByProject = CodeFiles(".cs").GroupBy(Prose.ProjectOf).ToDictionary(
            files => files.Key, files => files.Sum(path => countIn(Repository.Read(path))));
        Assert.Empty(Ceilings.Read().Exceeded(what, countByProject));
    }

    private static bool Exists(string path) => File.Exists(path) || Directory.Exists(path);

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

    [GeneratedRegex(@"#\d+")]
    private static partial Regex IssueNumber();

    [GeneratedRegex(@"catch(\s*\([^)]*\))?(\s*when\s*\([^)]*\))?\s*\{\s*\}")]
    private static partial Regex EmptyCatch();

    [GeneratedRegex(@"Task\.Delay|Thread\.Sleep")]
    private static partial Regex ClockWait();

    [GeneratedRegex(@"(?<![\w.])/(root|work|farm)/\w")]
    private static partial Regex MachinePath();

    [GeneratedRegex(@"\[[^\]]*\]\((?<target>[^)\s]+)\)")]
    private static partial Regex Link();
}
