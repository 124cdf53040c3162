using System.Text;
using System.Text.Json;
using ControlPlane.Dashboard.Pages;

namespace ControlPlane.Dashboard.Live;

/// <summary>
/// Streams an app's stored log to one browser: the last lines that match <c>grep</c>, and then new ones until the
/// page's end time. With <c>download=true</c> it sends more lines, and does not follow.
/// </summary>
internal sealed class AppLogStream(StreamOutput output, PageView view, DashboardSession session, TimeProvider time)
{
    private const long TailLines = 2000;
    private const long DownloadLines = 10_000;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(2);

    // The proxy's lines are stored a moment after their time, and the nodes' clocks differ.
    private static readonly TimeSpan Overlap = TimeSpan.FromSeconds(10);

    private readonly HashSet<(DateTimeOffset Time, string? Log, long Offset, int TextHash)> _sent = [];
    private readonly HashSet<string> _notices = [];
    private readonly StringBuilder _batch = new();

    /// <exception cref="ApiException">403 if the user may not read the log.</exception>
    public async Task SendAsync(CancellationToken cancellationToken)
    {
        session.User.Require(view.App!.LogPermission);
        var isDownload = output.IsDownload;
        var query = new HistoryQuery(view.App.Namespace)
        {
            Source = view.LogSource,
            Until = view.Until,
            Grep = output.Grep is { Length: > 0 } text ? text : null,
            Tail = isDownload ? DownloadLines : TailLines,
        };
        await output.WriteAsync("", cancellationToken);
        while (session.IsActive && session.User.May(view.App.LogPermission))
        {
            var next = time.GetUtcNow() - Overlap;
            if (await TryCopyAsync(query, cancellationToken)) query = query with { Since = next };

            // An empty line tells the browser that the search has ended, and finds a dead connection.
            _batch.Append('\n');
            await FlushAsync(cancellationToken);
            if (isDownload || query.Since >= query.Until) return;
            _sent.RemoveWhere(line => line.Time < query.Since);
            await Task.Delay(PollInterval, time, cancellationToken);
        }
    }

    private async Task FlushAsync(CancellationToken cancellationToken)
    {
        await output.WriteAsync(_batch.ToString(), cancellationToken);
        _batch.Clear();
    }

    private async Task<bool> TryCopyAsync(HistoryQuery query, CancellationToken cancellationToken)
    {
        try
        {
            await foreach (var line in session.User.Apps.ReadLogAsync(view.App!, query, cancellationToken))
            {
                if (line.Kind is HistoryKind.Gap or HistoryKind.MissingNode) await NotifyAsync(line.Text);
                if (line.IsNotice || !_sent.Add((line.Time, line.Log, line.Offset, line.Text.GetHashCode()))) continue;
                await WriteAsync(line.Label, line.Text, line.Time);
            }

            return true;
        }
        catch (Exception failure) when (failure is ApiException or IOException)
        {
            await NotifyAsync($"The log cannot be read: {failure.Message}");
            return false;
        }

        // At the end of the log, which is what the browser shows first.
        Task NotifyAsync(string text) =>
            _notices.Add(text) ? WriteAsync(null, text, query.Until ?? time.GetUtcNow()) : Task.CompletedTask;

        Task WriteAsync(string? label, string text, DateTimeOffset at)
        {
            var line = new LogLine(label, text, at.ToUnixTimeMilliseconds());
            var json = JsonSerializer.Serialize(line, LiveJson.Default.LogLine);
            _batch.Append(json).Append('\n');
            return _batch.Length < StreamOutput.BatchCharsMax ? Task.CompletedTask : FlushAsync(cancellationToken);
        }
    }
}
