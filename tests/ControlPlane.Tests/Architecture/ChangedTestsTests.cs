using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>Checks which tests <c>.ci/run --changed</c> selects.</summary>
public sealed class ChangedTestsTests
{
    private static readonly string[][] Covers =
    [
        .. Repository.Read(".ci/covers").Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Where(line => !line.StartsWith('#')).Select(line => line.Split(' ')),
    ];

    [Fact]
    public void Each_line_names_tests_and_paths_that_exist() => Assert.All(Covers, words =>
    {
        var tests = Path.Combine(Repository.Root, "tests/ControlPlane.Conformance", words[0]);
        Assert.True(Directory.Exists(tests) || File.Exists($"{tests}.cs"), $"{words[0]} is no directory or class");
        if (File.Exists($"{tests}.cs")) Assert.DoesNotContain("""("Runs", "Alone")""", File.ReadAllText($"{tests}.cs"));
        Assert.NotEmpty(words[1..]);
        Assert.DoesNotContain(words[1..], path => !Path.Exists(Path.Combine(Repository.Root, path)));
    });

    [Fact]
    public void Every_project_is_covered_as_a_whole()
    {
        var projects = Repository.Files("src", ".csproj").Select(Path.GetDirectoryName);
        Assert.Empty(projects.Except(Covers.SelectMany(words => words[1..])));
    }

    [Theory]
    [InlineData("README.md", "")]
    [InlineData("src/ControlPlane.A/Jobs/Deep/New.cs", "Conformance.Work.* Tests.A.Jobs.*")]
    [InlineData("src/ControlPlane.A/Other/New.cs", "Tests.A.*")]
    [InlineData("src/ControlPlane.B/New.cs", "Conformance.Work.OneTests")]
    [InlineData("tests/ControlPlane.Conformance/Work/OneTests.Topic.cs", "Conformance.Work.OneTests")]
    [InlineData("tests/ControlPlane.Conformance/Work/Rig.cs", "Conformance.Work.*")]
    [InlineData("tests/ControlPlane.Conformance/Kubectl.cs", "Conformance.Clients.*")]
    public async Task A_changed_file_selects_its_tests(string file, string expected)
    {
        using var scratch = new Scratch();
        var result = await BinaryProcess.RunAsync("bash", scratch.DirectoryPath, null, ["-ec", """
            git init -q; mkdir -p .ci tests/ControlPlane.{Conformance/{Clients,Work},Tests/A/Jobs} "$(dirname "$1")"
            cp "$0"/{changed-tests,common.sh} .ci
            printf '# A comment\nWork src/ControlPlane.A/Jobs\nWork/OneTests src/none src/ControlPlane.B\n' >.ci/covers
            git add .; git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm first
            touch "$1"; .ci/changed-tests HEAD
            """, Path.Combine(Repository.Root, ".ci"), file]);
        Assert.True(result.ExitCode == 0, result.ToString());
        Assert.Equal(expected, result.Output.Replace("ControlPlane.", "").Replace('\n', ' ').Trim());
    }
}
