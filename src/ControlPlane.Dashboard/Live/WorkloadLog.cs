using System.Text.Json;
using System.Threading.Channels;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Dashboard.Cluster;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Dashboard.Live;

/// <summary>
/// Streams the merged logs of a workload's pods to one browser: previous runs first, then new output, including that of
/// pods created later.
/// </summary>
internal sealed class WorkloadLog(ClusterWatch cluster, IPodLogs logs, TimeProvider time)
{
    // Only the newest pods. More would produce more output than anyone can read.
    private const int PodsMax = 20;
    private const long TailLines = 200;
    private const int WaitingLinesMax = 1000;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    /// <param name="about">A pod, or any object that owns pods.</param>
    /// <exception cref="ApiException">403 if the user may not read these logs.</exception>
    public async Task SendAsync(
        HttpContext context, ResourceKey about, DashboardSession session, CancellationToken cancellationToken)
    {
        // The pods of a workload are in its namespace, and those of a cluster-scoped object can be in any.
        var permission = new DashboardPermission(
            "get", Pod.Resource, about.Namespace, about.Resource == Pod.Resource ? about.Name : null, "log");
        session.User.Require(permission);
        var visible = new VisibleCluster(session.User);
        context.Response.ContentType = "application/x-ndjson";
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var lines = Channel.CreateBounded<LogLine>(WaitingLinesMax);
        // One reader for each run of a container.
        var readers = new Dictionary<(string Container, int Run), Task>();
        var poll = Task.CompletedTask;
        var more = lines.Reader.WaitToReadAsync(linked.Token).AsTask();
        try
        {
            while (session.IsActive && session.User.May(permission) && !linked.IsCancellationRequested)
            {
                if (poll.IsCompleted)
                {
                    foreach (var pod in PodsOf(visible.Of(cluster.Snapshot()), about)) ReadNewRuns(pod);
                    poll = Task.Delay(PollInterval, time, linked.Token);
                }

                await Task.WhenAny(more, poll);
                if (!more.IsCompleted) continue;
                while (lines.Reader.TryRead(out var line))
                {
                    await context.Response.WriteAsync(
                        JsonSerializer.Serialize(line, LiveJson.Default.LogLine) + "\n", linked.Token);
                }

                await context.Response.Body.FlushAsync(linked.Token);
                more = lines.Reader.WaitToReadAsync(linked.Token).AsTask();
            }
        }
        finally
        {
            await linked.CancelAsync();
            await Task.WhenAll(readers.Values);
        }

        void ReadNewRuns(Pod pod)
        {
            foreach (var status in pod.Status.InitContainerStatuses.Concat(pod.Status.ContainerStatuses))
            {
                var hasRun = status.RestartCount > 0 || status.State.Running is not null
                    || status.State.Terminated is not null;
                var container = $"{pod.Metadata.Uid}/{status.Name}";
                if (!hasRun || readers.ContainsKey((container, status.RestartCount))) continue;
                var isFirst = readers.Keys.All(known => known.Container != container);
                readers.Add((container, status.RestartCount), ReadAsync(
                    pod, status.Name, withPrevious: isFirst && status.RestartCount > 0, lines.Writer, linked.Token));
            }
        }
    }

    // An owner reference can name a UID in another namespace.
    private static IEnumerable<Pod> PodsOf(ClusterSnapshot snapshot, ResourceKey about) => snapshot.PodsOf(about)
        .Where(pod => pod.IsBound && (about.Namespace is null || about.Namespace == pod.Metadata.Namespace))
        .Take(PodsMax);

    private async Task ReadAsync(
        Pod pod, string container, bool withPrevious, ChannelWriter<LogLine> lines, CancellationToken cancellationToken)
    {
        var name = pod.Spec.Containers.Length + pod.Spec.InitContainers.Length > 1
            ? $"{pod.Metadata.Name}/{container}" : pod.Metadata.Name;
        var query = new PodLogQuery(pod.Metadata.Namespace!, pod.Metadata.Name, container, TailLines: TailLines);
        try
        {
            if (withPrevious)
            {
                await CopyAsync(query with { Previous = true });
                await lines.WriteAsync(new(name, "— restarted —"), cancellationToken);
            }

            await CopyAsync(query with { Follow = true });
        }
        catch (Exception rejection) when (rejection is ApiException or IOException)
        {
            // Do not report a pod that was just deleted.
            if (rejection is ApiException { IsNotFound: true }) return;
            lines.TryWrite(new(null, $"{name}: {rejection.Message}"));
        }
        catch (OperationCanceledException)
        {
            // The browser disconnected, or the server is shutting down.
        }

        async Task WriteAsync(IEnumerable<string> texts)
        {
            foreach (var text in texts) await lines.WriteAsync(new(name, text), cancellationToken);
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
