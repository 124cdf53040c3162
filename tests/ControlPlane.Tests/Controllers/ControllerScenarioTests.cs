using ControlPlane.Harness;

namespace ControlPlane.Tests.Controllers;

/// <summary>
/// Runs every scenario file under this directory. See <see cref="Scenario"/> for the format and
/// <see cref="ControllerStage"/> for the commands.
/// </summary>
public sealed class ControllerScenarioTests
{
    private const string ScenarioDirectory = "tests/ControlPlane.Tests/Controllers";

    public static TheoryData<string> Scenarios() =>
        [.. Repository.Files(ScenarioDirectory, ".txt").Select(path => Path.GetRelativePath(ScenarioDirectory, path))];

    [Theory]
    [MemberData(nameof(Scenarios))]
    public void A_scenario_matches_its_expected_output(string name) =>
        Scenario.Check(Path.Combine(ScenarioDirectory, name), new ControllerStage());

    [Fact]
    public void Every_scenario_states_its_claim() => Scenario.CheckClaims(ScenarioDirectory);
}
