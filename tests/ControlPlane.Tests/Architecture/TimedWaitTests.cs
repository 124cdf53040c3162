using ControlPlane.Harness;

namespace ControlPlane.Tests.Architecture;

/// <summary><c>.ci/run</c> lists the slow waits in its summary.</summary>
public sealed class TimedWaitTests
{
    [Fact]
    public void A_wait_is_slow_above_30_seconds_and_is_reported_in_one_line()
    {
        using var wait = new TimedWait("/tests/Kubectl.cs", 70, "sh -c first\nsecond");
        const string Test = $"TimedWaitTests.{nameof(A_wait_is_slow_above_30_seconds_and_is_reported_in_one_line)}";

        Assert.Null(wait.Describe(TimeSpan.FromSeconds(30)));
        Assert.Equal($"slow wait: 31 s at Kubectl.cs:70 in {Test}: sh -c first second",
            wait.Describe(TimeSpan.FromSeconds(31)));
    }

    [Fact]
    public void Concurrent_reports_are_all_appended_unchanged()
    {
        using var scratch = new Scratch();
        var lines = Enumerable.Range(0, 8).Select(number => $"{number}: 100% of $HOME 'a' \\n").ToList();

        Parallel.ForEach(lines, line => TimedWait.Append(scratch["slow waits"], line));

        Assert.Equal(lines, File.ReadAllLines(scratch["slow waits"]).Order());
    }
}
