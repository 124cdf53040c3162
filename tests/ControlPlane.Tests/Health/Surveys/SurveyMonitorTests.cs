using ControlPlane.Harness;
using ControlPlane.Health.Problems;
using ControlPlane.Health.Surveys;
using ControlPlane.Platform;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Health.Surveys;

public sealed class SurveyMonitorTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task A_survey_is_taken_on_request_and_is_forgotten_when_nothing_reads_it()
    {
        var count = 0;
        var monitor = new SurveyMonitor(ReadAsync, _time);
        await using var tasks = new TaskSupervisor(NullLogger.Instance, _time);
        tasks.Run("survey", monitor.RunAsync);
        Assert.Equal("store-alarm", Assert.Single((await RequestAsync(monitor)).Problems).Id);

        await Eventually.StepUntilAsync(
            () => _time.Advance(SurveyMonitor.Interval), () => monitor.Latest is null, () => "the report is kept");
        Assert.Equal(1, count);

        Task<ClusterSurvey> ReadAsync(CancellationToken stop)
        {
            Interlocked.Increment(ref count);
            return Task.FromResult(GivenSurvey.With("controlplane_store_alarms 1"));
        }
    }

    [Fact]
    public async Task A_survey_that_fails_is_a_problem_and_has_examined_nothing()
    {
        var monitor = new SurveyMonitor(_ => throw new IOException("connection reset"), _time);
        await using var tasks = new TaskSupervisor(NullLogger.Instance, _time);
        tasks.Run("survey", monitor.RunAsync);
        var report = await RequestAsync(monitor);
        Assert.Contains("connection reset", Assert.Single(report.Problems).Reason);
        Assert.False(report.IsWell("store-alarm"));

        // It can be caused by a restart, so the dashboard waits for a second survey.
        Assert.Empty(monitor.Confirmed);
        await Eventually.StepUntilAsync(Step, () => monitor.Confirmed.Count == 1, () => "it is not confirmed");

        void Step()
        {
            monitor.Request();
            _time.Advance(SurveyMonitor.ConfirmationInterval);
        }
    }

    private static async Task<HealthReport> RequestAsync(SurveyMonitor monitor)
    {
        monitor.Request();
        await Eventually.UntilAsync(() => monitor.Latest is not null, () => "no survey was taken");
        return monitor.Latest!;
    }
}
