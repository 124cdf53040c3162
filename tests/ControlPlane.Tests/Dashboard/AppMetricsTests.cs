using ControlPlane.Dashboard.Usage;
using ControlPlane.Health.Objects;

namespace ControlPlane.Tests.Dashboard;

public sealed class AppMetricsTests
{
    private const int LastMinute = 30_014;

    private static readonly DateTimeOffset End = DateTimeOffset.UnixEpoch.AddMinutes(LastMinute);

    [Theory]
    [InlineData("", 60, 1)]
    [InlineData("day", 1440, 1)]
    [InlineData("week", 672, 15)]
    public async Task A_period_adds_up_exactly_its_own_minutes_of_all_nodes(string period, int count, int step)
    {
        var lines = from minute in Enumerable.Range(LastMinute - 11_000, 11_010)
                    from node in (string[])["a", "b"]
                    let kind = node == "a" ? "requests" : "traffic"
                    from text in (string[])[$"{kind} {minute} 5 1 5", $"usage {minute} 6000 1000"]
                    select LineOf(text, node);
        var metrics = await AppMetrics.SumAsync(lines.ToAsyncEnumerable(), ChartPeriod.Of(period), End);
        Assert.Equal((count, End.AddMinutes(1)), (metrics.Points.Count, metrics.End));
        var point = Assert.Single(metrics.Points.Distinct());
        Assert.Equal(new(10 * step, 2 * step, 1, 1), point.Traffic);
        Assert.Equal(new ComputeAmounts(200, 2000, 0), point.Used);
    }

    [Fact]
    public async Task A_restart_of_an_agent_does_not_double_the_memory_and_damaged_lines_are_skipped()
    {
        string[] texts =
        [
            $"usage {LastMinute} 3000 700", $"usage {LastMinute} 3000 900 5", "", "usage", $"usage {LastMinute} -1",
            $"traffic {LastMinute} {long.MaxValue}", $"later {LastMinute} 1",
        ];
        var lines = texts.Select(text => LineOf(text, "a")).Append(new(End, HistoryKind.MissingNode, "b is off"));
        var metrics = await AppMetrics.SumAsync(lines.ToAsyncEnumerable(), ChartPeriod.All[0], End);
        Assert.Equal(new ComputeAmounts(100, 900, 0), metrics.Points[^1].Used);
        Assert.Equal(0, metrics.Total.Requests);
        Assert.Equal(["b is off"], metrics.Notices);
    }

    [Fact]
    public async Task A_process_has_the_memory_of_its_largest_pod_its_limit_at_an_OOM_kill_and_each_exit_once()
    {
        string[] texts =
        [
            $"memory:web {LastMinute} 150 160", $"memory:web {LastMinute} 133 160", $"memory:worker {LastMinute} 20",
            $"memory:mail {LastMinute} 30 128", $"memory:mail {LastMinute} 10 128",
            $"exit:web {LastMinute} 7 137 1", $"exit:web {LastMinute} 7 137 1",
        ];
        var lines = texts.Select(text => LineOf(text, "a")).ToAsyncEnumerable();
        var metrics = await AppMetrics.SumAsync(lines, ChartPeriod.All[0], End);
        Assert.Equal(["mail 30/128", "web 160/160", "worker 20/"],
            metrics.Processes.Select(one => $"{one.Name} {one.Peaks[^1]}/{one.Limits[^1]}"));
        Assert.Equal(new((LastMinute * 60) + 7, "exit", "web ran out of memory"), Assert.Single(metrics.Exits).Mark);
    }

    private static HistoryLine LineOf(string text, string node) => new(End, HistoryKind.Output, text) { Node = node };
}
