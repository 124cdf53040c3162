using ControlPlane.Harness;
using ControlPlane.Health.Problems;
using ControlPlane.Health.Surveys;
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

        Assert.True(Assert.Single(monitor.Problems).IsUnknown);
    }

    [Theory]
    [InlineData("controlplane_peer_reachable{address=\"10.244.2.0\"} 0", "pod-network:node/n1")]
    [InlineData("controlplane_time_seconds 100090", "clock:server/s")]
    [InlineData("controlplane_volume_backup_stale{claim=\"a/b\"} 1", "claim-backup:a/b")]
    [InlineData("controlplane_database_archive_failing{claim=\"a/b\"} 1", "wal-archive:a/b")]
    public async Task The_first_question_gets_a_problem_that_has_a_delay_and_the_next_its_end(string sample, string id)
    {
        var monitor = new SurveyMonitor(_ => Task.FromResult(GivenSurvey.With(sample)), _time);
        await using var tasks = new TaskSupervisor(NullLogger.Instance, _time);
        tasks.Run("survey", monitor.RunAsync);

        await monitor.RefreshAsync(SurveyMonitor.Interval, default).OrTimeoutAsync();
        var problem = Assert.Single(monitor.Problems);
        Assert.Equal((id, true), (problem.Id, problem.IsStartUnknown));

        sample = "";
        _time.Advance(TimeSpan.FromSeconds(3));
        await monitor.RefreshAsync(SurveyMonitor.Interval, default).OrTimeoutAsync();
        Assert.Empty(monitor.Problems);
    }

    [Fact]
    public async Task A_survey_that_outlasts_a_question_is_unknown()
    {
        var started = new TaskCompletionSource();
        var monitor = new SurveyMonitor(HangAsync, _time);
        await using var tasks = new TaskSupervisor(NullLogger.Instance, _time);
        tasks.Run("survey", monitor.RunAsync);

        var asking = monitor.RefreshAsync(TimeSpan.FromSeconds(20), default);
        await started.Task.OrTimeoutAsync();
        _time.Advance(TimeSpan.FromSeconds(20));
        await asking.OrTimeoutAsync();

        Assert.True(Assert.Single(monitor.Problems).IsUnknown);

        Task<ClusterSurvey> HangAsync(CancellationToken stop)
        {
            started.SetResult();
            return new TaskCompletionSource<ClusterSurvey>().Task.WaitAsync(stop);
        }
    }

    private static async Task<HealthReport> RequestAsync(SurveyMonitor monitor)
    {
        monitor.Request();
        await Eventually.UntilAsync(() => monitor.Latest is not null, () => "no survey was taken");
        return monitor.Latest!;
    }
}
