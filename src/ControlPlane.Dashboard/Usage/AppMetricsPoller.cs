using ControlPlane.Dashboard.Cluster;

namespace ControlPlane.Dashboard.Usage;

/// <summary>Reads the metrics of one open page in the background, so that a slow node delays nothing else.</summary>
/// <param name="focus">A time that the period must include, or null for now.</param>
internal sealed class AppMetricsPoller(
    AppKey app, ChartPeriod period, DateTimeOffset? focus, IDashboardUser user, TimeProvider time)
{
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(45);

    // A line is written after the end of its minute.
    private static readonly TimeSpan WriteDelayMax = TimeSpan.FromMinutes(3);

    private static readonly AppMetrics Forbidden =
        AppMetrics.Unavailable("To see the charts, you need the permission to get pods/log.");

    private AppMetrics? _latest;
    private Task<AppMetrics?>? _reading;
    private long _startedAt;

    /// <summary>Returns the same instance until a read has ended, and null before the first. Not thread-safe.</summary>
    public async ValueTask<AppMetrics?> PollAsync(CancellationToken viewerLeft)
    {
        if (!user.May(app.LogPermission)) return Forbidden;
        if (_reading is { IsCompleted: false }) return _latest;
        if (_reading is not null) _latest = await _reading ?? _latest;
        if (_latest is not null && time.GetElapsedTime(_startedAt).TotalSeconds < period.RefreshSeconds) return _latest;
        _startedAt = time.GetTimestamp();
        _reading = ReadAsync(viewerLeft);
        return _latest;
    }

    private async Task<AppMetrics?> ReadAsync(CancellationToken viewerLeft)
    {
        var end = time.GetUtcNow();
        if (focus + (period.Length / 2) is { } centered && centered < end) end = centered;
        var query = new HistoryQuery(app.Namespace)
        {
            Source = HistoryQuery.Metrics,
            Since = end - period.Length,
            Until = end + period.Step + WriteDelayMax,
        };
        using var timeout = new CancellationTokenSource(ReadTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, viewerLeft);
        try
        {
            return await AppMetrics.SumAsync(user.Apps.ReadLogAsync(app, query, either.Token), period, end);
        }
        catch (Exception failure) when (failure is ApiException or IOException or OperationCanceledException)
        {
            return viewerLeft.IsCancellationRequested ? null
                : AppMetrics.Unavailable($"The metrics cannot be read: {failure.Message}");
        }
    }
}
