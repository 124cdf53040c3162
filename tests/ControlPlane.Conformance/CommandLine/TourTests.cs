using System.Text.RegularExpressions;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>Runs the first command of the README without root, in a pipe and outside the checkout.</summary>
public sealed class TourTests
{
    [SlowFact]
    public async Task The_tour_shows_each_step_and_leaves_nothing_behind()
    {
        using var scratch = new Scratch();
        var binary = await OrdinaryUser.PrepareAsync(scratch);
        var home = scratch["home"];
        var command = Regex.Match(Repository.Read("README.md"), "(?m)^dotnet run --project src/ControlPlane -- (.+)$");
        string[] words =
            [$"HOME={home}", $"TMPDIR={home}", .. OrdinaryUser.Prefix, binary, .. command.Groups[1].Value.Split(' ')];

        var tour = await BinaryProcess.RunAsync("env", home, null, words);

        var logs = Directory.GetDirectories(home, "controlplane-tour-*")
            .Select(directory => File.ReadAllText($"{directory}/cluster.log")).ToList();
        Assert.True(tour is { ExitCode: 0, Error: "" } && logs is [], $"{tour}\n{string.Concat(logs)}");
        string[] story =
        [
            "Real servers: s1", "Hello from ControlPlane, pod hello-", "3 of 3 complete", "Simulated nodes: 4",
            @"development +\[#{24}\] 8 running", "preempt [6-8] of development", @"production +\S+ 3 running",
            "marked as lost", @"that work runs on sim\d", "is the new leader", "100 acknowledged, 0 lost",
        ];
        Assert.Matches($"(?s){string.Join(".*", story)}", tour.Output);
        Assert.All(tour.Output.Split('\n'), line => Assert.Matches("^[ -~]{0,80}$", line));

        // Servers inherit the variable, and the shims of pods have the directory in their arguments.
        var left = await BinaryProcess.RunAsync("sh", "/", null,
            ["-c", "grep -lsaf - /proc/[0-9]*/environ /proc/[0-9]*/cmdline"], home);
        Assert.Equal("", left.Output);
    }
}
