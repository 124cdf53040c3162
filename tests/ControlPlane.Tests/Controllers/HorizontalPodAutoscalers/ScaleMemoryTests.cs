using ControlPlane.Controllers.HorizontalPodAutoscalers;

namespace ControlPlane.Tests.Controllers.HorizontalPodAutoscalers;

/// <summary>With the Kubernetes defaults, an autoscaler scales up quickly and down slowly.</summary>
public sealed class ScaleMemoryTests
{
    private static readonly TimeSpan Step = TimeSpan.FromSeconds(15);
    private static readonly ScaleSpeed Up = ScaleSpeed.UpOf(null);
    private static readonly ScaleSpeed Down = ScaleSpeed.DownOf(null);

    private readonly ScaleMemory _memory = new();
    private DateTimeOffset _now = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Fact]
    public void It_doubles_or_adds_four_pods_a_period()
    {
        Assert.Equal(5, Scale(1, 100));
        Assert.Equal(10, Scale(5, 100));
        Assert.Equal(20, Scale(10, 100));
    }

    [Fact]
    public void It_shrinks_to_the_highest_proposal_of_five_minutes()
    {
        Assert.Equal(10, Scale(10, 10));
        Assert.Equal(10, Scale(10, 2));
        for (var index = 0; index < 18; index++) Assert.Equal(10, Scale(10, 3));
        Assert.Equal(3, Scale(10, 2));
    }

    [Fact]
    public void The_policy_that_allows_least_counts_when_the_user_says_so()
    {
        _memory.Note(_now, 10, 14);
        var speed = Up with { IsLeastChange = true };
        Assert.Equal((14, 20), (_memory.Bound(_now, 14, speed, isUp: true), _memory.Bound(_now, 14, Up, isUp: true)));
        Assert.Equal(14, _memory.Bound(_now, 14, speed with { Policies = [] }, isUp: true));
    }

    [Fact]
    public void No_number_of_a_user_is_too_large()
    {
        var speed = Up with { Policies = [new("Percent", int.MaxValue, int.MaxValue)] };
        Assert.Equal(int.MaxValue, _memory.Bound(_now, int.MaxValue, speed, isUp: true));
        Assert.Equal(0, _memory.Bound(_now, int.MaxValue, speed, isUp: false));
    }

    private int Scale(int current, int proposed)
    {
        var steady = _memory.Stabilize(_now, current, proposed, Up, Down);
        var next = steady > current ? Math.Min(steady, _memory.Bound(_now, current, Up, isUp: true))
            : steady < current ? Math.Max(steady, _memory.Bound(_now, current, Down, isUp: false)) : current;
        if (next != current) _memory.Note(_now, current, next);
        _now += Step;
        return next;
    }
}
