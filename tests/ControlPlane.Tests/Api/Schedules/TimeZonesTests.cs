using ControlPlane.Api.Schedules;

namespace ControlPlane.Tests.Api.Schedules;

public sealed class TimeZonesTests
{
    [Theory]
    [InlineData("Europe/Paris", "europe/paris")]
    [InlineData("US/Eastern", "US/EASTERN")]
    [InlineData("UTC", "utc")]
    public void A_name_in_the_wrong_case_is_rejected_whatever_was_looked_up_first(string right, string wrong)
    {
        Assert.False(TimeZones.TryFind(wrong, out _));
        Assert.True(TimeZones.TryFind(right, out _));
        Assert.False(TimeZones.TryFind(wrong, out _));
    }
}
