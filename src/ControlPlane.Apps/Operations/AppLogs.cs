using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Sessions;
using ControlPlane.Apps.Settings;
using ControlPlane.Cli;
using ControlPlane.Cli.Follow;
using ControlPlane.Client.Http;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Operations;

/// <summary>
/// <c>controlplane app logs</c>. Where a server or an agent is too old to have a log history, it reads the current
/// pods through <c>pods/log</c>.
/// </summary>
internal sealed class AppLogs(AppSession app, HistoryQuery query, bool follows, bool hasTimestamps)
{
    private static readonly string[] BuiltInSources =
        [HistoryQuery.Router, HistoryQuery.Deploy, ProcessSettings.Run, "build"];

    // By pod and restart count, because each restart has a log of its own.
    private readonly Dictionary<(string Pod, int Run), Task> _streams = [];
    private long? _tail = query.Tail;

    public async Task PrintAsync(CancellationToken stop)
    {
        var reader = new AppLogReader(app.Store, new LogHistoryClient(app.Cluster.Connection));
        var printer = new HistoryPrinter(app.Terminal, reader.ReadAsync, hasTimestamps)
        {
            OnOldNodes = nodes => OpenPodsAsync(nodes, stop),
            OnEmpty = () => RequireSourceAsync(stop),
        };
        try
        {
            await printer.PrintAsync(query, follows, stop);
        }
        catch (ApiException error) when (HistoryPrinter.IsUnavailable(error) && printer.LineCount == 0)
        {
            await RequireSourceAsync(stop);
            await Poll.UntilAsync(async () =>
            {
                await OpenPodsAsync(null, stop);
                return !follows;
            }, TimeSpan.FromSeconds(1), Timeout.InfiniteTimeSpan, TimeProvider.System, stop);
        }
    }

    private async Task RequireSourceAsync(CancellationToken stop)
    {
        // A first deploy that failed has pods, but no release.
        if ((await ContainersAsync(stop)).Any()) return;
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

    /// <param name="nodes">Null for all.</param>
    private async Task OpenPodsAsync(IReadOnlySet<string>? nodes, CancellationToken stop)
    {
        foreach (var (pod, status) in await ContainersAsync(stop))
        {
            if (nodes?.Contains(pod.Spec.NodeName ?? "") == false) continue;
            var run = (pod.Metadata.Uid, status.RestartCount);
            if (!_streams.TryGetValue(run, out var stream))
            {
                _streams[run] = stream = CopyAsync(pod.Metadata.Name, status.Name, stop);
            }

            if (!follows || stream.IsFaulted) await stream;
        }

        // The tail applies only to the past. Containers that start later are printed from their first line.
        _tail = null;
    }

    private async Task CopyAsync(string pod, string container, CancellationToken stop)
    {
        try
        {
            var request = new LogQuery(container, follows, Timestamps: true, TailLines: _tail);
            using var log = new StreamReader(await app.Cluster.Logs.OpenAsync(app.Store.Namespace, pod, request, stop));
            var prefix = app.Terminal.Colorize($"{pod} |", Color.Cyan);
            while (await log.ReadLineAsync(stop) is { } line)
            {
                var parts = line.Split(' ', 2);
                var hasTime = Timestamps.TryParse(parts[0], out var time);
                var text = hasTime ? parts[^1] : line;
                if ((hasTime && !query.Covers(time)) || !query.Matches(text)) continue;
                app.Terminal.Out.Unescaped.WriteLine($"{prefix} {(hasTimestamps ? line : text)}");
            }
        }
        catch (Exception failure) when (failure is IOException or ApiException { Status.Code: not 403 })
        {
            app.Terminal.Error.WriteLine($"warning: cannot read the log of pod/{pod}: {failure.Message}");
        }
    }
}
