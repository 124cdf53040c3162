namespace ControlPlane.Conformance.Soak;

/// <summary>The verdict on long runs, which the default duration of the soak test does not reach.</summary>
public sealed class CensusHistoryTests
{
    private static readonly Measure Memory = new("memory", Tolerance.TenthOr(4));

    [Fact]
    public void Steady_growth_is_a_leak() => Assert.Equal(
        ["leak: memory grew from 58 to 70"], LeaksOf(Memory, 50, 52, 54, 56, 58, 60, 62, 64, 66, 68, 70, 72));

    [Fact]
    public void A_warm_up_and_one_peak_are_no_leak() =>
        Assert.Empty(LeaksOf(Memory, 25, 40, 55, 68, 70, 69, 71, 70, 72, 70, 71, 120));

    [Fact]
    public void A_short_run_judges_counts_but_not_memory()
    {
        Assert.Empty(LeaksOf(Memory, 25, 70));
        Assert.Equal(["leak: mounts grew from 30 to 31"], LeaksOf(new("mounts", Tolerance.None), 30, 31));
    }

    private static List<string> LeaksOf(Measure measure, params long[] values)
    {
        var history = new CensusHistory();
        foreach (var value in values) history.Add(new() { [measure] = value });
        return [.. history.FindLeaks()];
    }
}
