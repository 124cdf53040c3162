using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Client.Events;

namespace ControlPlane.Tests.Client.Events;

public sealed class EventCorrelatorTests
{
    private static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private readonly EventCorrelator _correlator = new();

    [Fact]
    public void The_same_message_again_raises_the_count()
    {
        var first = Correlate("Created pod: a", 0);
        var again = Correlate("Created pod: a", 5);
        Assert.Same(first, again);
        Assert.Equal((2, Start, Start.AddSeconds(5)), (again!.Count, again.First, again.Last));
    }

    [Fact]
    public void After_ten_different_messages_the_next_are_combined()
    {
        for (var i = 0; i < 10; i++) Assert.Equal($"message {i}", Correlate($"message {i}", i)!.Message);
        var eleventh = Correlate("message 10", 10);
        Assert.Equal("(combined from similar events): message 10", eleventh!.Message);
        Assert.Same(eleventh, Correlate("message 11", 11));
        Assert.Equal(2, eleventh.Count);
    }

    [Fact]
    public void Events_are_rate_limited_to_one_per_five_minutes_after_a_burst()
    {
        for (var i = 0; i < 25; i++) Assert.NotNull(Correlate("again", 0));
        Assert.Null(Correlate("again", 1));
        Assert.NotNull(Correlate("again", 302));
        Assert.Null(Correlate("again", 303));
        Assert.NotNull(Correlate("again", 0, uid: "another"));
    }

    [Fact]
    public void No_other_event_crowds_out_a_warning()
    {
        var unhealthy = Occurrence("m", "uid-1") with { Type = "Warning", Reason = "Unhealthy" };
        for (var i = 0; i < 100; i++) Correlate("again", 0);
        for (var i = 0; i < 25; i++) Assert.NotNull(_correlator.Correlate("job-controller", unhealthy, Start));
        Assert.Null(_correlator.Correlate("job-controller", unhealthy, Start));
        Assert.NotNull(_correlator.Correlate("job-controller", unhealthy with { Reason = "BackOff" }, Start));
    }

    [Fact]
    public void Names_sort_in_the_order_of_the_events_also_among_those_of_other_recorders()
    {
        var names = Enumerable.Range(0, 8).Select(index => Correlate($"at once {index}", 0)!.Name).ToList();
        var later = Start.AddMilliseconds(1);
        names.Add(new EventCorrelator("node").Correlate("agent", Occurrence("m", "uid-1"), later)!.Name);
        // The name that client-go gives an event two milliseconds after the start.
        names.Add($"j.{Start.AddMilliseconds(2).ToUnixTimeMilliseconds() * 1_000_000:x}");
        names.Add(Correlate("last", 1)!.Name);
        Assert.Equal(names, names.Distinct().Order(StringComparer.Ordinal));
    }

    [Fact]
    public void A_series_that_keeps_repeating_outlives_many_others()
    {
        var first = Correlate("again", 0);
        for (var index = 1; index <= 10_000; index++)
        {
            Correlate("once", index, uid: $"other-{index}");
            if (index % 1000 == 0) Assert.Same(first, Correlate("again", index));
        }
    }

    [Fact]
    public void An_object_is_forgotten_an_hour_after_its_last_event()
    {
        for (var index = 0; index < 100; index++) Correlate("once", 0, uid: $"gone-{index}");
        var kept = Correlate("again", 1800);

        Assert.Same(kept, Correlate("again", 3601));
        Assert.Equal(3, _correlator.EntryCount);
    }

    [Fact]
    public void A_budget_is_remembered_until_it_has_refilled()
    {
        for (var i = 0; i < 25; i++) Correlate("again", 0);

        var allowedCount = Enumerable.Range(0, 25).Count(_ => Correlate("again", 7000) is not null);

        Assert.Equal(7000 / 300, allowedCount);
    }

    private EventCorrelator.Series? Correlate(string message, int second, string uid = "uid-1") =>
        _correlator.Correlate("job-controller", Occurrence(message, uid), Start.AddSeconds(second));

    private static PlanStep.Event Occurrence(string message, string uid) =>
        new(new ResourceKey(Job.Resource, "ns", "j"), uid, "1", "Normal", "SuccessfulCreate", message);
}
