using System.Runtime.CompilerServices;
using ControlPlane.Apps.Releases;
using ControlPlane.Client.Http;

namespace ControlPlane.Apps.Requests;

/// <summary>Reads an app's log: the lines from the nodes, merged with its releases and failed deploys.</summary>
internal sealed class AppLogReader(AppStore store, ILogHistory history, int tailBytesMax = HistoryTail.ServerBytesMax)
{
    /// <summary>Returns the lines oldest first. With a tail, they are buffered.</summary>
    public IAsyncEnumerable<HistoryLine> ReadAsync(HistoryQuery query, CancellationToken stop)
    {
        var lines = MergeAsync(query with { Namespace = store.Namespace, App = store.Name }, stop);
        if (query.Tail is not { } left) return lines;
        return lines.Where(line => line.IsNotice || left-- > 0).WithinBudget(tailBytesMax).Reverse();
    }

    /// <summary>Like <see cref="ReadAsync"/>, but a notice has the text that <c>app logs</c> prints.</summary>
    public IAsyncEnumerable<HistoryLine> ReadDescribedAsync(HistoryQuery query, CancellationToken stop) =>
        ReadAsync(query, stop).Select(line => line with { Text = line.Describe() });

    private async IAsyncEnumerable<HistoryLine> MergeAsync(
        HistoryQuery query, [EnumeratorCancellation] CancellationToken stop)
    {
        var all = query.Source is null or HistoryQuery.Deploy ? await DeploysAsync(stop) : [];
        var deploys = new Queue<HistoryLine>(all.Where(line => query.Covers(line.Time) && query.Matches(line.Text))
            .OrderBy(line => query.OrderOf(line.Time)));
        await foreach (var line in history.ReadAsync(query, stop))
        {
            while (!line.IsNotice && deploys.TryPeek(out var next)
                && query.OrderOf(next.Time) <= query.OrderOf(line.Time))
            {
                yield return deploys.Dequeue();
            }

            yield return line;
        }

        foreach (var line in deploys) yield return line;
    }

    private async Task<List<HistoryLine>> DeploysAsync(CancellationToken stop)
    {
        var lines = new List<HistoryLine>();
        try
        {
            foreach (var release in await store.ReleasesAsync(stop))
            {
                if (!Timestamps.TryParse(release.Time, out var time)) continue;
                Add(time, $"Released v{release.Number} by {release.User}: {release.Description}");
            }

            FailedDeploy.AllOf(await store.FindAppAsync(stop)).ForEach(failed => Add(failed.Time, failed.Summary));
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            // The permission to read logs suffices for the other lines.
        }

        return lines;

        // The times are whole seconds. The end of that second puts a result after the output that led to it.
        void Add(DateTimeOffset time, string text)
        {
            var end = DateTimeOffset.FromUnixTimeSeconds(time.ToUnixTimeSeconds()).AddMilliseconds(999);
            lines.Add(new(end, HistoryKind.Event, text) { Source = HistoryQuery.Deploy, Log = $"{end:O} {text}" });
        }
    }
}
