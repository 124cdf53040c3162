using ControlPlane.Cli.Runtime;

namespace ControlPlane.Tests.Cli;

public sealed class TimeArgumentTests
{
    private static readonly DateTimeOffset Now = new(2030, 1, 31, 14, 5, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("10m", -600_000)]
    [InlineData("2d ago", -172_800_000)]
    [InlineData("2030-01-31T14:05Z", 0)]
    [InlineData("2030-01-31t14:05:00z", 0)]
    [InlineData("2030-01-31T14:05:00.500000099Z", 500)]
    [InlineData("2030-01-31 14:05:30.123 UTC", 30_123)]
    [InlineData("2030-01-31 15:05:00.25+01", 250)]
    [InlineData("2030-01-31 19:35:00 +0530", 0)]
    [InlineData(" 2030-01-31T09:05-05:00\n", 0)]
    public void Ages_and_times_with_a_zone_are_read(string text, long afterNowMilliseconds) =>
        Assert.Equal(Now.AddMilliseconds(afterNowMilliseconds), TimeArgument.Parse("--since", text, Now));

    [Theory]
    [InlineData("")]
    [InlineData("-5m")]
    [InlineData("20270101")]
    [InlineData("99999999d")]
    [InlineData("2030-01-31 14:05:30")]
    [InlineData("2030-01-31 14:05:30 CST")]
    [InlineData("2030-02-31T14:05Z")]
    [InlineData("2030-01-31T14:05+99")]
    [InlineData("0001-01-01T00:00+14")]
    public void Anything_else_is_rejected_with_the_flag_and_the_value(string text) => Assert.StartsWith(
        $"--time: \"{text}\"", Assert.Throws<InputException>(() => TimeArgument.Parse("--time", text, Now)).Message);
}
