using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary>New clusters have every feature on and upgraded ones do not, so both states need a test.</summary>
public sealed class FeatureCoverageTests
{
    // VersionLevelTests covers the switch of every version level.
    [Fact]
    public void Every_feature_has_a_test_with_it_off_and_one_with_it_on()
    {
        var marked = Repository.Files("tests", ".cs")
            .SelectMany(path => Regex.Matches(Repository.Read(path), @"Trait\(""Feature(Off|On)"", ""[^""]*""\)"))
            .Select(trait => trait.Value).ToHashSet();
        string[] states = ["FeatureOff", "FeatureOn"];
        var required = ClusterFeature.All.Where(feature => !feature.IsVersionLevel)
            .SelectMany(_ => states, (feature, state) => $"Trait(\"{state}\", \"{feature.Name}\")").ToList();

        var missing = string.Join(", ", required.Except(marked));
        Assert.True(missing == "", $"Test the behavior in each state, and mark the test or tests with [{missing}]");
        Assert.Empty(marked.Except(required));
    }
}
