using System.Threading.Channels;
using ControlPlane.Api.Errors;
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

    // One pending request stands for all.
    private readonly Channel<bool> _requests = Channel.CreateBounded<bool>(1);
    private volatile HealthReport? _latest;
    private volatile ClusterProblem[] _confirmed = [];
    private int _nodeCount;

    /// <summary>A new instance for each survey. Null until one that was requested recently has ended.</summary>
    public HealthReport? Latest => _latest;

    /// <summary>
    /// The problems to show. One with a <see cref="ClusterProblem.Delay"/> is normal for a moment, as after a restart,
    /// so it is included only once two surveys have found it.
    /// </summary>
    public IReadOnlyList<ClusterProblem> Confirmed => _confirmed;

    public void Request() => _requests.Writer.TryWrite(true);

    public async Task RunAsync(CancellationToken stop)
    {
        while (true)
        {
            if (!_requests.Reader.TryRead(out _))
            {
                _confirmed = [];
                _latest = null;
                await _requests.Reader.ReadAsync(stop);
            }

            var started = time.GetTimestamp();
            var report = await SurveyAsync(stop);
            TimeSpan[] cooldowns = [CooldownFactor * time.GetElapsedTime(started), _nodeCount * CooldownPerNodeMax];
            var cooldown = cooldowns.Min();
            var interval = Publish(report) ? ConfirmationInterval : Interval;
            await Task.Delay(interval > cooldown ? interval : cooldown, time, stop);
        }
    }

    // Returns whether a problem is new. The others keep the time at which they were first found.
    private bool Publish(HealthReport report)
    {
        var since = (_latest?.Problems ?? []).ToDictionary(problem => problem.Id, problem => problem.Since);
        var dated = report.Problems.Select(one => one with { Since = since.GetValueOrDefault(one.Id, one.Since) });
        _confirmed = [.. dated.Where(problem => problem.Delay is null || since.ContainsKey(problem.Id))];
        _latest = report with { Problems = [.. dated] };
        return report.Problems.Any(problem => !since.ContainsKey(problem.Id));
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
