using ControlPlane.Harness;

namespace ControlPlane.Tests.Raft.Scenarios;

/// <summary>
/// Runs every text file in this directory. See <see cref="Scenario"/> for the format and <see cref="ScenarioCluster"/>
/// for the commands.
/// </summary>
public sealed class ScenarioTests
{
    private const string ScenarioDirectory = "tests/ControlPlane.Tests/Raft/Scenarios";

    public static TheoryData<string> Scenarios() =>
        [.. Repository.Files(ScenarioDirectory, ".txt").Select(path => Path.GetFileNameWithoutExtension(path)!)];

    [Theory]
    [MemberData(nameof(Scenarios))]
    public void A_scenario_matches_its_expected_output(string name) =>
        Scenario.Check($"{ScenarioDirectory}/{name}.txt", new ScenarioCluster());

    [Fact]
    public void Every_scenario_has_a_description() => Scenario.CheckClaims(ScenarioDirectory);
}
