using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>Checks that <c>.ci/long</c> runs every test that <c>.ci/run</c> leaves out.</summary>
public sealed class LongSuiteTests
{
    private static readonly Dictionary<string, string> Parts =
        Repository.Files(".ci/long.d", "").ToDictionary(path => Path.GetFileName(path), Repository.Read);

    [Fact]
    public void Every_long_test_belongs_to_a_part_that_selects_it()
    {
        var marked = (
            from path in Repository.Files("tests", ".cs")
            from mark in Regex.Matches(Repository.Read(path),
                @"Trait\(""Suite"", ""Long""\)\]?(\s*[\[.]\w*Trait\(""Part"", ""(?<part>.+?)""\))?")
            select mark.Groups["part"].Value).ToList();
        var selecting = Parts.Where(part => Regex.IsMatch(part.Value, $"(-trait Part=|--part ){part.Key} "));

        // A selection without tests would pass.
        Assert.Equal(selecting.Select(part => part.Key).Order(), marked.Distinct().Order());
    }

    [Fact]
    public void Every_part_covers_paths_that_exist() => Assert.All(Parts, part =>
    {
        var paths = Regex.Matches(part.Value, "(?m)^# covers: (.+)$").SelectMany(line => line.Groups[1].Value.Split());
        Assert.NotEmpty(paths);
        Assert.DoesNotContain(paths, path => !Path.Exists(Path.Combine(Repository.Root, path)));
    });

    [Fact]
    public async Task A_change_selects_the_parts_that_cover_it()
    {
        using var scratch = new Scratch();
        var result = await BinaryProcess.RunAsync("bash", scratch.DirectoryPath, null, ["-ec", """
            git init -q; mkdir -p .ci/long.d src/a src/ab src/c tests; cp "$0"/{long,common.sh} .ci
            for part in a ab c d; do echo "# covers: src/$part" >.ci/long.d/$part; done
            touch src/a/file src/ab/file; printf 'Trait("%s", "d")\n' Part >tests/file
            git add .; git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm first
            .ci/long --changed HEAD
            echo changed >src/a/file; .ci/long --list --changed HEAD
            touch src/c/new; echo >>tests/file; .ci/long --list --changed HEAD
            .ci/long --changed nothing
            """, Path.Combine(Repository.Root, ".ci")]);
        Assert.Equal("0 passed, 0 failed\na\na c d", result.Output.Trim());
        Assert.Contains("\"nothing\" is not a commit", result.Error);
    }

    [Fact]
    public async Task Parts_run_side_by_side_and_each_failure_is_named()
    {
        using var scratch = new Scratch();
        // Opening a FIFO blocks until its other end is opened.
        var result = await BinaryProcess.RunAsync("bash", scratch.DirectoryPath, null, ["-ec", """
            mkdir -p .ci/long.d bin; cp "$0"/{long,common.sh} .ci; mkfifo fifo; echo : | tee bin/dotnet >.ci/install
            echo 'cat fifo' >.ci/long.d/a; echo 'echo hello >fifo; exit 255' >.ci/long.d/b
            echo 'echo seed $PROPERTY_SEED' >.ci/long.d/c
            chmod +x .ci/long.d/* .ci/install bin/dotnet
            export PATH=$PWD/bin:$PATH CONTROLPLANE_TEST_BINARY=unused PROPERTY_SEED=7
            .ci/long --jobs 0 || .ci/long --jobs 2
            """, Path.Combine(Repository.Root, ".ci")]);
        Assert.Contains("--jobs: \"0\" is not a number from 1 to 99", result.Error);
        Assert.Contains("a: hello", result.Output);
        Assert.Contains("c: seed 7", result.Output);
        Assert.Contains("artifacts/long/b.log; to repeat it: PROPERTY_SEED=7 .ci/long b", result.Output);
        Assert.Equal("hello\n", File.ReadAllText(scratch["artifacts/long/a.log"]));
        Assert.Contains("2 passed, 1 failed: b", result.Output);
        Assert.Equal(1, result.ExitCode);
    }
}
