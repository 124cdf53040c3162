using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Tests.Health.Surveys;

public sealed class ExposureCheckTests
{
    [Theory]
    [InlineData("unprivileged-ports")]
    public void A_warning_names_a_feature_until_it_is_enabled_or_disabled(string feature)
    {
        bool NamesIt(Finding finding) => finding.Remedy.EndsWith($"enable {feature}", StringComparison.Ordinal);

        Assert.False(Assert.Single(ExposureCheck.OfPodNetwork(ClusterSettings.Absent), NamesIt).IsError);
        Assert.DoesNotContain(ExposureCheck.OfPodNetwork(With(feature, "true")), NamesIt);
        Assert.DoesNotContain(ExposureCheck.OfPodNetwork(With(feature, "false")), NamesIt);
    }

    private static ClusterSettings With(string feature, string value) =>
        new(new Dictionary<string, string> { [feature] = value });
}
