using System.Text;
using System.Text.Json;
using System.Threading.Channels;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Live;

/// <summary>
/// Streams the logs of a workload's pods to one browser, which merges them by time. Includes previous runs, and pods
/// that are created later. With <c>download=true</c> it sends more lines and ends instead of following.
/// </summary>
internal sealed class WorkloadLog(ClusterWatch cluster, IPodLogs logs, TimeProvider time)
{
    // Only the newest pods. More would produce more output than anyone can read.
    private const int PodsMax = 20;

    // Each open log has buffers, and a pod can have any number of containers. The others wait for their turn.
    private const int OpenLogsMax = 100;

    // The existing lines of all pods together, to display and to download.
    private const long TailLines = 4000;
    private const long DownloadLines = 200_000;

    // A line takes up to 32 KiB.
    private const int WaitingLinesMax = 250;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    /// <param name="view">The page of a pod, or of any object that owns pods.</param>
    /// <exception cref="ApiException">403 if the user may not read these logs.</exception>
    public async Task SendAsync(
        StreamOutput output, PageView view, DashboardSession session, CancellationToken cancellationToken)
    {
        var permission = PermissionFor(view);
        session.User.Require(permission);
        var visible = new VisibleCluster(session.User);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var lines = Channel.CreateBounded<LogLine>(WaitingLinesMax);
        using var turns = new SemaphoreSlim(OpenLogsMax);
        var readers = new Dictionary<(string Container, int Run), Task<long?>>();
        var isDownload = output.IsDownload;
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
                await WriteWaitingAsync(lines.Reader, output, linked.Token);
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
            if (isDownload) readers.Add(("", 0), CompleteAsync(Task.WhenAll(readers.Values), lines.Writer));
        }

        void ReadNewRuns(Pod pod, long tailLines)
        {
            foreach (var status in pod.Status.InitContainerStatuses.Concat(pod.Status.ContainerStatuses))
            {
                var container = $"{pod.Metadata.Uid}/{status.Name}";
                var reader = readers.GetValueOrDefault((container, status.RestartCount));
                var resumeAfter = reader is { IsCompletedSuccessfully: true } ? reader.Result : null;
                if (!HasRun(status) || (reader is not null && resumeAfter is null)) continue;
                var isFirst = readers.Keys.All(known => known.Container != container);
                var query = new PodLogQuery(
                    pod.Metadata.Namespace!, pod.Metadata.Name, status.Name, Follow: !isDownload, TailLines: tailLines)
                {
                    Timestamps = true,
                };
                readers[(container, status.RestartCount)] = ReadAsync(
                    pod, query, isFirst && status.RestartCount > 0, resumeAfter, turns, lines.Writer, linked.Token);
            }
        }
    }

    private static async Task<long?> CompleteAsync(Task reading, ChannelWriter<LogLine> lines)
    {
        await Task.WhenAny(reading);
        lines.Complete();
        return null;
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
        ChannelReader<LogLine> lines, StreamOutput output, CancellationToken cancellationToken)
    {
        var batch = new StringBuilder();
        while (batch.Length < StreamOutput.BatchCharsMax && lines.TryRead(out var line))
        {
            batch.Append(JsonSerializer.Serialize(line, LiveJson.Default.LogLine)).Append('\n');
        }

        await output.WriteAsync(batch.ToString(), cancellationToken);
    }

    // An owner reference can name a UID in another namespace.
    private static IEnumerable<Pod> PodsOf(ClusterSnapshot snapshot, PageView view, string? place) =>
        snapshot.PodsOf(view.About!.Value)
        .Where(pod => pod.IsBound && (place is null || place == pod.Metadata.Namespace)).Take(PodsMax);

    private LogLine WaitNotice(string name) => new(null,
        $"{name}: waits until one of {OpenLogsMax} open logs ends; use `controlplane logs`",
        time.GetUtcNow().ToUnixTimeMilliseconds());

    private async Task SplitAsync(
        PodLogQuery query, Func<IEnumerable<string>, Task> write, CancellationToken cancellationToken)
    {
        var splitter = new LogLines();
        await foreach (var chunk in logs.ReadAsync(query, cancellationToken)) await write(splitter.Add(chunk.Span));
        await write(splitter.End());
    }

    /// <param name="resumeAfter">The result of the last attempt, or null for the first.</param>
    /// <returns>If the agent is unreachable, as just after a server's start, the time of the last line sent.</returns>
    private async Task<long?> ReadAsync(
        Pod pod, PodLogQuery query, bool withPrevious, long? resumeAfter, SemaphoreSlim turns,
        ChannelWriter<LogLine> lines, CancellationToken cancellationToken)
    {
        var name = pod.Spec.Containers.Length + pod.Spec.InitContainers.Length > 1
            ? $"{pod.Metadata.Name}/{query.Container}" : pod.Metadata.Name;
        var latest = pod.Metadata.CreationTimestamp.ToUnixTimeMilliseconds();
        var previousEnd = resumeAfter ?? long.MinValue;
        var sentUntil = previousEnd;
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
            var notice = new LogLine(null, $"{name}: {rejection.Message}", time.GetUtcNow().ToUnixTimeMilliseconds());
            if (rejection is not ApiException { IsNotFound: true } && resumeAfter is null) lines.TryWrite(notice);
            if (rejection is IOException or ApiException { Status.Code: >= 500 }) return sentUntil;
        }
        catch (OperationCanceledException)
        {
            // The browser disconnected, or the server is shutting down.
        }

        return null;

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
                if (latest <= previousEnd) continue;
                await lines.WriteAsync(new(name, text, latest), cancellationToken);
                sentUntil = latest;
            }
        }

        async Task CopyAsync(PodLogQuery part)
        {
            if (part.Follow && turns.CurrentCount == 0) await lines.WriteAsync(WaitNotice(name), cancellationToken);
            await turns.WaitAsync(cancellationToken);
            try
            {
                await SplitAsync(part, WriteAsync, cancellationToken);
            }
            finally
            {
                turns.Release();
            }
        }
    }
}
