using ControlPlane.Simulation.Mutants;
using ControlPlane.Tests.Architecture;
using ControlPlane.Tests.Scenarios;
using Xunit;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>
/// Simulates whole control planes. Each runs in its own process, because a run takes over the thread pool.
/// </summary>
public sealed class ControlPlaneTests
{
    private const int UsualSeedCount = 4;
    private const string ScenarioFolder = "tests/ControlPlane.Simulation/ControlPlanes/Scenarios";

    public static TheoryData<string> Scenarios() =>
        [.. Repository.Files(ScenarioFolder, ".txt").Select(path => Path.GetRelativePath(ScenarioFolder, path))];

    [Theory]
    [MemberData(nameof(Scenarios))]
    public void A_scenario_unfolds_as_written(string name)
    {
        var (exitCode, output, _) = Tool.Run(
            "dotnet",
            [typeof(ControlPlaneTests).Assembly.Location, "scenario", Path.Combine(ScenarioFolder, name)],
            AppContext.BaseDirectory);
        Assert.True(exitCode == 0, output);
    }

    [Fact]
    public void Every_scenario_says_what_it_proves() => Scenario.CheckClaims(ScenarioFolder);

    [Fact]
    public void Promises_are_kept_whatever_the_seed()
    {
        var (exitCode, output, _) = ControlRun.RunApart(1, UsualSeedCount);
        Assert.True(exitCode == 0, output);
        Assert.Contains("all checks passed", output);
    }

    // This seed is sensitive to the order in which the garbage collector visits kinds.
    [Fact]
    public void A_seed_happens_the_same_way_in_two_processes() => Assert.Equal(0, ControlRun.RunTwice(36, 1));
}
