using ControlPlane.Health.Objects;

namespace ControlPlane.Tests.Health.Objects;

public sealed class ScheduleProblemsTests
{
    private static readonly DateTimeOffset Now = new(2026, 1, 1, 2, 1, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("status: {}", 1)]
    [InlineData("status: {lastScheduleTime: '2026-01-01T02:00:00Z'}", 0)]
    public void A_rejected_run_is_a_problem_before_the_next_slot_until_it_starts(string status, int count)
    {
        GivenItems items = [];
        var cronJob = items.Add("CronJob", "ns/c", $"spec: {{schedule: '0 2 * * *'}}, {status}");
        items.Add("Event", "ns/e", "type: Warning, reason: FailedCreate, message: exceeded quota, "
            + $"lastTimestamp: '2026-01-01T02:00:30Z', involvedObject: {{uid: {cronJob.Uid}}}");

        var problems = new ClusterSnapshot(items, Now).Problems;

        Assert.Equal(count, problems.Length);
        Assert.All(problems, problem => Assert.Contains("exceeded quota", problem.Reason));
    }
}
