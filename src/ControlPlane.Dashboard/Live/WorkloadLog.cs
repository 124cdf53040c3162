using System.Text.Json;
using System.Threading.Channels;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Health.Objects;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Dashboard.Live;

/// <summary>
/// Streams the logs of a workload's pods to one browser, which merges them by time. Includes previous runs, and pods
/// that are created later. With <c>download=true</c> it sends more lines and ends instead of following.
/// </summary>
internal sealed class WorkloadLog(ClusterWatch cluster, IPodLogs logs, TimeProvider time)
{
    // Only the newest pods. More would produce more output than anyone can read.
    private const int PodsMax = 20;

    // The existing lines of all pods together, to display and to download.
    private const long TailLines = 4000;
    private const long DownloadLines = 200_000;

    private const int WaitingLinesMax = 1000;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    /// <param name="view">The page of a pod, or of any object that owns pods.</param>
    /// <exception cref="ApiException">403 if the user may not read these logs.</exception>
    public async Task SendAsync(
        HttpContext context, PageView view, DashboardSession session, CancellationToken cancellationToken)
    {
        var permission = PermissionFor(view);
        session.User.Require(permission);
        var visible = new VisibleCluster(session.User);
        context.Response.ContentType = "application/x-ndjson";
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var lines = Channel.CreateBounded<LogLine>(WaitingLinesMax);
        // One reader for each run of a container.
        var readers = new Dictionary<(string Container, int Run), Task>();
        var isDownload = context.Request.Query["download"] == "true";
        var poll = Task.CompletedTask;
        var isListed = false;
        var more = lines.Reader.WaitToReadAsync(linked.Token).AsTask();
        try
        {
            while (session.IsActive && session.User.May(permission) && !linked.IsCancellationRequested)
            {
                if (poll.IsCompleted)
                {
                    if (!isDownload || !isListed) ReadNewPods();
                    poll = Task.Delay(PollInterval, time, linked.Token);
                    isListed = true;
                }

                await Task.WhenAny(more, poll);
                if (!more.IsCompleted) continue;
                if (!await more) break;
                await WriteWaitingAsync(lines.Reader, context.Response, linked.Token);
                more = lines.Reader.WaitToReadAsync(linked.Token).AsTask();
            }
        }
        finally
        {
            await linked.CancelAsync();
            await Task.WhenAll(readers.Values);
        }

        void ReadNewPods()
        {
            var pods = PodsOf(visible.Of(cluster.Snapshot()), view, permission.Namespace).ToList();
            foreach (var pod in pods) ReadNewRuns(pod, (isDownload ? DownloadLines : TailLines) / pods.Count);
            if (isDownload) readers.Add(("", 0), CompleteAsync(Task.WhenAll(readers.Values)));
        }

        async Task CompleteAsync(Task reading)
        {
            await Task.WhenAny(reading);
            lines.Writer.Complete();
        }

        void ReadNewRuns(Pod pod, long tailLines)
        {
            foreach (var status in pod.Status.InitContainerStatuses.Concat(pod.Status.ContainerStatuses))
            {
                var container = $"{pod.Metadata.Uid}/{status.Name}";
                if (!HasRun(status) || readers.ContainsKey((container, status.RestartCount))) continue;
                var isFirst = readers.Keys.All(known => known.Container != container);
                var query = new PodLogQuery(
                    pod.Metadata.Namespace!, pod.Metadata.Name, status.Name, Follow: !isDownload, TailLines: tailLines)
                {
                    Timestamps = true,
                };
                readers.Add((container, status.RestartCount), ReadAsync(
                    pod, query, withPrevious: isFirst && status.RestartCount > 0, lines.Writer, linked.Token));
            }
        }
    }

    private static ViewerPermission PermissionFor(PageView view)
    {
        // The pods of a workload are in its namespace, and those of a cluster-scoped object can be in any.
        var place = view.About?.Namespace;
        var pod = view.About?.Resource == Pod.Resource ? view.About?.Name : null;
        return new("get", Pod.Resource, place, pod, "log");
    }

    private static bool HasRun(ContainerStatus status) =>
        status.RestartCount > 0 || status.State.Running is not null || status.State.Terminated is not null;

    private static async Task WriteWaitingAsync(
        ChannelReader<LogLine> lines, HttpResponse response, CancellationToken cancellationToken)
    {
        while (lines.TryRead(out var line))
        {
            var json = JsonSerializer.Serialize(line, LiveJson.Default.LogLine);
            await response.WriteAsync(json + "\n", cancellationToken);
        }

        await response.Body.FlushAsync(cancellationToken);
    }

    // An owner reference can name a UID in another namespace.
    private static IEnumerable<Pod> PodsOf(ClusterSnapshot snapshot, PageView view, string? place) =>
        snapshot.PodsOf(view.About!.Value)
        .Where(pod => pod.IsBound && (place is null || place == pod.Metadata.Namespace)).Take(PodsMax);

    private async Task ReadAsync(
        Pod pod, PodLogQuery query, bool withPrevious, ChannelWriter<LogLine> lines,
        CancellationToken cancellationToken)
    {
        var name = pod.Spec.Containers.Length + pod.Spec.InitContainers.Length > 1
            ? $"{pod.Metadata.Name}/{query.Container}" : pod.Metadata.Name;
        var latest = pod.Metadata.CreationTimestamp.ToUnixTimeMilliseconds();
        var previousEnd = long.MinValue;
        try
        {
            if (withPrevious)
            {
                await CopyAsync(query with { Previous = true, Follow = false });
                await lines.WriteAsync(new(name, "— restarted —", previousEnd = latest), cancellationToken);
            }

            await CopyAsync(query);
        }
        catch (Exception rejection) when (rejection is ApiException or IOException)
        {
            // Do not report a pod that was just deleted.
            if (rejection is ApiException { IsNotFound: true }) return;
            lines.TryWrite(new(null, $"{name}: {rejection.Message}", time.GetUtcNow().ToUnixTimeMilliseconds()));
        }
        catch (OperationCanceledException)
        {
            // The browser disconnected, or the server is shutting down.
        }

        async Task WriteAsync(IEnumerable<string> stamped)
        {
            foreach (var line in stamped)
            {
                // The later parts of a very long line have no timestamp.
                var text = line;
                if (line.IndexOf(' ', StringComparison.Ordinal) is > 0 and var space
                    && Timestamps.TryParse(line[..space], out var written))
                {
                    latest = written.ToUnixTimeMilliseconds();
                    text = line[(space + 1)..];
                }

                // While a container is in back-off, its current log is also its previous one.
                if (latest > previousEnd) await lines.WriteAsync(new(name, text, latest), cancellationToken);
            }
        }

        async Task CopyAsync(PodLogQuery part)
        {
            var splitter = new LogLines();
            await foreach (var chunk in logs.ReadAsync(part, cancellationToken)) await WriteAsync(
                splitter.Add(chunk.Span));
            await WriteAsync(splitter.End());
        }
    }
}
