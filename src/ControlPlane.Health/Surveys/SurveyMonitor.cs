using ControlPlane.Client.Http;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>Repeats a server's survey for as long as something reads the result. An idle server takes none.</summary>
internal sealed class SurveyMonitor(Func<CancellationToken, Task<ClusterSurvey>> read, TimeProvider time)
{
    public static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    /// <summary>A problem is posted once two surveys have found it, so a new one is confirmed early.</summary>
    public static readonly TimeSpan ConfirmationInterval = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(10);

    // The pause is at least this multiple of a survey's duration, which grows with the number of nodes.
    private const int CooldownFactor = 20;

    // Caps that pause. In a small cluster, a slow survey is caused by a host that does not respond.
    private static readonly TimeSpan CooldownPerNodeMax = TimeSpan.FromSeconds(1);

    // Bounds the surveys that frequent questions cause.
    private static readonly TimeSpan CooldownMin = TimeSpan.FromSeconds(1);

    // A first survey that takes longer is reported as unfinished.
    private static readonly TimeSpan UsualDuration = TimeSpan.FromSeconds(2);

    // One pending request stands for all.
    private readonly Signal _requests = new();
    private readonly Lock _lock = new();
    private TaskCompletionSource _asked = NewSignal();
    private TaskCompletionSource _published = NewSignal();
    private volatile HealthReport? _latest;
    private TimeSpan? _startedAt;
    private TimeSpan _currentUntil;
    private int _nodeCount;

    /// <summary>A new instance for each survey. Null until one that was requested recently has ended.</summary>
    public HealthReport? Latest => _latest;

    /// <summary>The problems to show, or the one that says that they are not known yet.</summary>
    public IReadOnlyList<ClusterProblem> Problems
    {
        get
        {
            lock (_lock)
            {
                if (_latest is { } report) return report.Problems;
                return time.GetUptime() - _startedAt > UsualDuration ? [SurveyRules.Unfinished(time.GetUtcNow())] : [];
            }
        }
    }

    /// <summary>Keeps the surveys going. The result can be as old as <see cref="Interval"/>.</summary>
    public void Request() => _requests.Set();

    /// <summary>Completes once there is a survey as recent as the cluster's size allows, or after a timeout.</summary>
    public async Task RefreshAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        Task published;
        lock (_lock)
        {
            if (_latest is not null && time.GetUptime() < _currentUntil) return;
            published = _published.Task;
            if (_startedAt is null) Request();
            _asked.TrySetResult();
        }

        await WaitAsync(published, timeout, cancellationToken);
    }

    public async Task RunAsync(CancellationToken stop)
    {
        while (true)
        {
            if (!_requests.TryReset())
            {
                _latest = null;
                await _requests.WaitAsync(stop);
            }

            var started = time.GetUptime();
            lock (_lock) _startedAt = started;
            var report = await SurveyAsync(stop);
            TimeSpan[] bounds = [CooldownFactor * (time.GetUptime() - started), _nodeCount * CooldownPerNodeMax];
            var cooldown = bounds.Min() > CooldownMin ? bounds.Min() : CooldownMin;
            var interval = HasNewProblem(report) ? ConfirmationInterval : Interval;
            await WaitAsync(Publish(report, cooldown), interval > cooldown ? interval : cooldown, stop);
        }
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private async Task WaitAsync(Task signal, TimeSpan timeout, CancellationToken stop)
    {
        await signal.WaitAsync(timeout, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        stop.ThrowIfCancellationRequested();
    }

    private bool HasNewProblem(HealthReport report) =>
        report.Problems.ExceptBy((_latest?.Problems ?? []).Select(one => one.Id), one => one.Id).Any();

    // Returns the task that completes when the next survey is wanted early.
    private Task Publish(HealthReport report, TimeSpan cooldown)
    {
        var earlier = _latest?.Problems.ToDictionary(problem => problem.Id);
        lock (_lock)
        {
            _latest = report with { Problems = [.. report.Problems.Select(Dated)] };
            _startedAt = null;
            _currentUntil = time.GetUptime() + cooldown;
            _published.SetResult();
            _published = NewSignal();
            _asked = NewSignal();
            return _asked.Task;
        }

        // Nothing tells for how long the problems of a first survey have lasted.
        ClusterProblem Dated(ClusterProblem problem) => earlier?.GetValueOrDefault(problem.Id) is { } known
            ? problem with { Since = known.Since, IsStartUnknown = known.IsStartUnknown }
            : problem with { IsStartUnknown = earlier is null };
    }

    private async Task<HealthReport> SurveyAsync(CancellationToken stop)
    {
        using var timeout = new CancellationTokenSource(Timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stop, timeout.Token);
        try
        {
            var survey = await read(either.Token);
            _nodeCount = survey.Nodes.Count;
            return SurveyRules.ReportOf(survey);
        }
        catch (Exception failure) when (
            failure is ApiException or HttpRequestException or IOException or ServerUnreachableException)
        {
            return SurveyRules.ReportOfFailure(failure.Message, time.GetUtcNow());
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            return SurveyRules.ReportOfFailure($"it took over {Timeout.TotalMinutes} minutes", time.GetUtcNow());
        }
    }
}
