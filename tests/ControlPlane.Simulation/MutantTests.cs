using ControlPlane.Simulation.Mutants;
using Xunit;

namespace ControlPlane.Simulation;

/// <summary>
/// Checks that the planted bugs still apply to the sources. Checking that the simulator finds them takes minutes, and
/// is done by the <c>mutants</c> command.
/// </summary>
public sealed class MutantTests
{
    private static readonly string Root = MutationScore.RepositoryRoot();

    public static TheoryData<string> Names() => [.. Mutant.All(Root).Select(mutant => mutant.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void A_planted_bug_matches_the_sources_in_exactly_one_place(string name)
    {
        var mutant = Mutant.All(Root).Single(mutant => mutant.Name == name);
        Assert.True(
            mutant.MatchCount(Root) == 1,
            $"The text that Mutants/{name}.txt looks for is there {mutant.MatchCount(Root)} times in " +
            $"{mutant.SourcePath}. If the source has changed, update the mutant to plant the same bug.");
        Assert.NotEqual(mutant.Find, mutant.Replacement);
        Assert.NotEmpty(mutant.Description);
    }

    [Fact]
    public void There_are_planted_bugs_of_many_classes_in_every_layer()
    {
        var mutants = Mutant.All(Root);
        Assert.True(mutants.Count >= 40);
        Assert.True(mutants.Select(mutant => mutant.Class).Distinct().Count() >= 20);
        Assert.Equal(
            [
                "ControlPlane.Agent", "ControlPlane.Client", "ControlPlane.Controllers", "ControlPlane.Mesos",
                "ControlPlane.Raft", "ControlPlane.Replica", "ControlPlane.Scheduling", "ControlPlane.Store",
                "ControlPlane.Wal",
            ],
            mutants.Select(mutant => mutant.Project).Distinct().Order());
    }

    [Fact]
    public void An_incomplete_mutant_is_rejected_by_name() =>
        Assert.Contains(
            "---- find",
            Assert.Throws<InvalidDataException>(() => Mutant.Parse("broken", ["# a story", "class 1"])).Message);
}
