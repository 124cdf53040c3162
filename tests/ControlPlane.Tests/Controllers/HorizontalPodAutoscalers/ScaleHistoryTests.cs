using ControlPlane.Controllers.HorizontalPodAutoscalers;

namespace ControlPlane.Tests.Controllers.HorizontalPodAutoscalers;

/// <summary>With the Kubernetes defaults, an autoscaler scales up quickly and down slowly.</summary>
public sealed class ScaleHistoryTests
{
    private static readonly TimeSpan Step = TimeSpan.FromSeconds(15);
    private static readonly ScalingRules Up = ScalingRules.UpOf(null);
    private static readonly ScalingRules Down = ScalingRules.DownOf(null);

    private readonly ScaleHistory _history = new();
    private DateTimeOffset _now = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Fact]
    public void Scale_up_doubles_or_adds_four_pods_per_period()
    {
        Assert.Equal(5, Scale(1, 100));
        Assert.Equal(10, Scale(5, 100));
        Assert.Equal(20, Scale(10, 100));
    }

    [Fact]
    public void Scale_down_uses_the_highest_proposal_of_the_last_five_minutes()
    {
        Assert.Equal(10, Scale(10, 10));
        Assert.Equal(10, Scale(10, 2));
        for (var index = 0; index < 18; index++) Assert.Equal(10, Scale(10, 3));
        Assert.Equal(3, Scale(10, 2));
    }

    [Fact]
    public void SelectPolicy_Min_uses_the_most_restrictive_policy()
    {
        _history.RecordChange(_now, 10, 14);
        var speed = Up with { IsLeastChange = true };
        Assert.Equal((14, 20), (_history.Bound(_now, 14, speed, isUp: true), _history.Bound(_now, 14, Up, isUp: true)));
        Assert.Equal(14, _history.Bound(_now, 14, speed with { Policies = [] }, isUp: true));
    }

    [Fact]
    public void Large_policy_values_do_not_overflow()
    {
        var speed = Up with { Policies = [new("Percent", int.MaxValue, int.MaxValue)] };
        Assert.Equal(int.MaxValue, _history.Bound(_now, int.MaxValue, speed, isUp: true));
        Assert.Equal(0, _history.Bound(_now, int.MaxValue, speed, isUp: false));
    }

    private int Scale(int current, int proposed)
    {
        var steady = _history.Stabilize(_now, current, proposed, Up, Down);
        var next = steady > current ? Math.Min(steady, _history.Bound(_now, current, Up, isUp: true))
            : steady < current ? Math.Max(steady, _history.Bound(_now, current, Down, isUp: false)) : current;
        if (next != current) _history.RecordChange(_now, current, next);
        _now += Step;
        return next;
    }
}
