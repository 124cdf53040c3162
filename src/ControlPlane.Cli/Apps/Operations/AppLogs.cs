using System.Runtime.CompilerServices;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Requests;
using ControlPlane.Apps.Settings;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary><c>controlplane app logs</c>.</summary>
internal sealed class AppLogs(AppSession app, HistoryQuery query, bool follows, LogFormat format)
{
    // Half of the searches that a node runs for one namespace.
    private const int ParallelReadsMax = 8;

    private static readonly string[] BuiltInSources =
        [HistoryQuery.Router, HistoryQuery.Deploy, ProcessSettings.Run, "build"];

    public async Task PrintAsync(CancellationToken stop)
    {
        var printer = new HistoryPrinter(app.Terminal, ReadAsync, format) { OnEmpty = () => RequireSourceAsync(stop) };
        await printer.PrintAsync(query, follows, stop);
    }

    private IAsyncEnumerable<HistoryLine> ReadAsync(HistoryQuery wanted, CancellationToken stop)
    {
        var history = new LogHistoryClient(app.Cluster.Connection);
        var reader = new AppLogReader(app.Store, history, HistoryTail.CommandBytesMax);
        var lines = reader.ReadAsync(wanted, stop);
        return wanted is { Tail: > 0, Since: null, Until: null, Grep: null } ? AddPodTailsAsync(lines, stop) : lines;
    }

    // Outside a search, each existing pod gets the whole tail, so that a busy pod does not hide a quiet one.
    private async IAsyncEnumerable<HistoryLine> AddPodTailsAsync(
        IAsyncEnumerable<HistoryLine> source, [EnumeratorCancellation] CancellationToken stop)
    {
        var records = await source.ToListAsync(stop);
        var merged = records.FindAll(line => !line.IsNotice);
        if (merged.Count >= query.Tail)
        {
            var logs = merged.ToLookup(line => line.Log);
            var tails = await ReadPodTailsAsync(merged[^1].Time.AddTicks(1), stop);
            var earlier = tails.Where(line => !(line.Offset >= logs[line.Log].FirstOrDefault()?.Offset));
            foreach (var line in earlier.OrderBy(one => one.Time).ThenBy(one => one.Offset)) yield return line;
        }

        foreach (var line in records) yield return line;
    }

    private async Task<List<HistoryLine>> ReadPodTailsAsync(DateTimeOffset until, CancellationToken stop)
    {
        var lines = new List<HistoryLine>();
        try
        {
            foreach (var batch in (await ContainersAsync(stop)).Chunk(ParallelReadsMax))
            {
                var tails = await Task.WhenAll(batch.Select(one => ReadTailAsync(one.Pod, one.Status)));
                lines.AddRange(tails.SelectMany(tail => tail));
            }
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            // The merged lines need no permission to list pods.
        }

        return lines;

        async Task<List<HistoryLine>> ReadTailAsync(Pod pod, ContainerStatus status)
        {
            var own = new HistoryQuery(app.Store.Namespace)
            {
                App = app.Store.Name,
                Source = status.Name,
                Owner = $"Pod/{pod.Metadata.Name}",
                Container = status.Name,
                Until = until,

                // The line that reports the exit does not count.
                Tail = query.Tail + 1,
            };
            var newestFirst = await new LogHistoryClient(app.Cluster.Connection).ReadAsync(own, stop)
                .WithinBudget(HistoryTail.CommandBytesMax / ParallelReadsMax).ToListAsync(stop);
            var left = query.Tail;
            return newestFirst.FindAll(line => line.Kind != HistoryKind.Output || left-- > 0);
        }
    }

    private async Task RequireSourceAsync(CancellationToken stop)
    {
        // A first deploy that failed has pods, but no release.
        if ((await ContainersAsync(stop)).Any()) return;
        if (query.Source is { } name && AppName.IsValid(name)
            && (await new AppStore(app.Cluster.Client, app.Store.Namespace, name).ReleasesAsync(stop)).Count > 0
            && (await app.Store.ReleasesAsync(stop)).Count == 0)
        {
            throw new UserException($"\"{name}\" is an app, not a process; use: controlplane app logs --app {name}");
        }

        var version = (await app.Store.CurrentAsync(stop)).Version;
        if (query.Source is null || BuiltInSources.Contains(query.Source)) return;
        string[] known =
        [
            .. version.Processes.Keys, .. version.Settings.Schedules.Select(one => one.Name),
            .. version.Settings.Databases.Select(one => one.Engine.Name),
        ];
        if (!known.Contains(query.Source)) throw AppReports.NoProcess(query.Source, known);
    }

    private async Task<IEnumerable<(Pod Pod, ContainerStatus Status)>> ContainersAsync(CancellationToken stop) =>
        from pod in (await app.Store.ListAsync(Pod.Resource, stop)).Select(one => one.As<Pod>())
        from status in pod.Status.ContainerStatuses
        where pod.Status.Phase != PodPhase.Pending && status.Name == (query.Source ?? status.Name)
        where query.Source is not null || status.Name == pod.Metadata.Labels?.GetValueOrDefault(AppLabels.Process)
        select (pod, status);
}
