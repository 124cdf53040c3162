using System.CommandLine;
using ControlPlane.Api.Rules;
using ControlPlane.Cli;

namespace ControlPlane.Tests.Cli;

public sealed class DurationsTests
{
    [Theory]
    [InlineData(0, "0s")]
    [InlineData(119, "119s")]
    [InlineData(120, "2m")]
    [InlineData(125, "2m5s")]
    [InlineData(600, "10m")]
    [InlineData(10_799, "179m")]
    [InlineData(12_000, "3h20m")]
    [InlineData(93_600, "26h")]
    [InlineData(180_000, "2d2h")]
    [InlineData(864_000, "10d")]
    [InlineData(94_608_000, "3y")]
    [InlineData(-60, "0s")]
    public void Ages_are_as_short_as_kubectls(long seconds, string text) =>
        Assert.Equal(text, Durations.Age(TimeSpan.FromSeconds(seconds)));

    [Theory]
    [InlineData("30s", 30)]
    [InlineData("1h30m", 5400)]
    [InlineData("1.5h", 5400)]
    [InlineData("2d", 172_800)]
    [InlineData("500ms", 0.5)]
    [InlineData("0.500000000000000000000s", 0.5)]
    public void Durations_are_parsed(string text, double seconds) =>
        Assert.Equal(seconds, Parse(text).TotalSeconds);

    [Theory]
    [InlineData("")]
    [InlineData("5")]
    [InlineData("s")]
    [InlineData("5x")]
    [InlineData("-5s")]
    [InlineData("40000d")]
    [InlineData("9999999999999999999999999999d")]
    public void Invalid_durations_are_rejected(string text) =>
        Assert.Throws<InputException>(() => Parse(text));

    [Theory]
    [InlineData("90", 90)]
    [InlineData("0.5", 0.5)]
    [InlineData("-1", 0)]
    [InlineData("1m30s", 90)]
    public void A_flag_that_was_released_with_seconds_accepts_both_forms(string text, double seconds) =>
        Assert.Equal(seconds, Parse(text, acceptsSeconds: true).TotalSeconds);

    private static TimeSpan Parse(string text, bool acceptsSeconds = false)
    {
        var option = new DurationOption("--wait", "") { AcceptsSeconds = acceptsSeconds };
        return option.Get(new Command("test") { option }.Parse(["--wait", text]));
    }
}
