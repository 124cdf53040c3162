using ControlPlane.Harness;
using ControlPlane.Simulation.Mutants;
using Xunit;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// Simulates whole control planes. They run in child processes, because a run takes over the thread pool.
/// </summary>
public sealed class ControlPlaneTests
{
    // .ci/run simulates the first 100.
    private const int DefaultSeedCount = 1;
    private const string ScenarioDirectory = "tests/ControlPlane.Simulation/ControlPlanes/Scenarios";

    // The scenarios share a process, because compiling the control plane takes longer than playing them.
    private static readonly Lazy<string> ScenarioOutput = new(() => Tool.Run(
        "dotnet",
        [typeof(ControlPlaneTests).Assembly.Location, "scenario", .. Repository.Files(ScenarioDirectory, ".txt")],
        AppContext.BaseDirectory).Output);

    public static TheoryData<string> Scenarios() =>
        [.. Repository.Files(ScenarioDirectory, ".txt").Select(path => Path.GetRelativePath(ScenarioDirectory, path))];

    [Theory]
    [MemberData(nameof(Scenarios))]
    public void A_scenario_matches_its_expected_output(string name)
    {
        var output = ScenarioOutput.Value;
        Assert.True(output.Contains($"{ScenarioDirectory}/{name}: passed"), output);
    }

    [Fact]
    public void Every_scenario_has_a_description() => Scenario.CheckClaims(ScenarioDirectory);

    [Fact(Explicit = true)]
    public void Invariants_hold_for_every_seed()
    {
        var (exitCode, output, _) = ControlRun.RunInChildProcess(1, DefaultSeedCount);
        Assert.True(exitCode == 0, output);
        Assert.Contains("all checks passed", output);
    }

    // This seed is sensitive to the order in which the garbage collector visits kinds.
    [Fact(Explicit = true)]
    public void A_seed_replays_identically_in_two_processes() => Assert.Equal(0, ControlRun.RunTwice(36, 1));
}
