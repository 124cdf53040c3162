using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using System.Threading.Channels;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Live;

/// <summary>Streams the merged logs of a workload's pods, including pods created later.</summary>
internal sealed class LiveLogs(LiveContext context, AccessGuard guard)
{
    // A line takes up to 32 KiB.
    private const int WaitingLinesMax = 250;

    // Each container needs a stream from its agent, and more would be unreadable anyway.
    private const int ContainersMax = 100;

    // Owner references are user input and can form cycles.
    private const int OwnersMax = 16;

    /// <exception cref="ApiException">The request is invalid or forbidden, or the object does not exist.</exception>
    public async IAsyncEnumerable<LiveLogLine> FollowAsync(
        LiveLogRequest? request, Caller caller, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var (workload, pods) = await ResolveAsync(request, caller, cancellationToken);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var lines = Channel.CreateBounded<LiveLogLine>(WaitingLinesMax);
        var finding = FindAsync(workload, request!, new LiveWatch(context, guard).Follow(pods, caller, ending.Token),
            lines.Writer, ending.Token);
        try
        {
            await foreach (var pending in lines.Reader.ReadAllAsync(ending.Token)) yield return pending;
        }
        finally
        {
            await ending.CancelAsync();
            await finding;
        }
    }

    private async Task<(ResourceObject About, LiveRequest Pods)> ResolveAsync(
        LiveLogRequest? request, Caller caller, CancellationToken cancellationToken)
    {
        if (string.IsNullOrEmpty(request?.Name))
        {
            throw ApiErrors.BadRequest("Logs takes one argument: {kind or resource, apiVersion, namespace, name,"
                + " container, tailLines}; name is missing");
        }

        if (request.TailLines < 0) throw ApiErrors.BadRequest($"tailLines is {request.TailLines}: use 0 or more");
        var resource = new LiveWatch(context, guard).FindResource(request.Kind, request.Resource, request.ApiVersion);
        var @namespace = string.IsNullOrEmpty(request.Namespace) ? "default" : request.Namespace;
        guard.Require(caller, AccessRequest.For("get", resource, @namespace, request.Name));
        guard.Require(caller, AccessRequest.For("get", Pod.Resource, @namespace, subresource: "log"));
        var key = new ResourceKey(resource, resource.IsNamespaced ? @namespace : null, request.Name);
        var workload = await context.Pipeline.GetAsync(key, Freshness.Consistent, cancellationToken);
        return (workload, new() { Kind = "Pod", ApiVersion = "v1", Namespace = @namespace });
    }

    // Starts a reader for each container run. On cancellation, waits for the readers to finish.
    private async Task FindAsync(ResourceObject workload, LiveLogRequest request, IAsyncEnumerable<LiveEvent> pods,
        ChannelWriter<LiveLogLine> lines, CancellationToken cancellationToken)
    {
        var readers = new Dictionary<(string Uid, string Container, int Run), Task>();
        Exception? problem = null;
        try
        {
            await foreach (var change in pods)
            {
                if (change.Object.Json.IsEmpty || change.Type == "DELETED") continue;
                var pod = (JsonObject)JsonNode.Parse(change.Object.Json.Span)!;
                if (!BelongsTo(pod, workload)) continue;
                var statuses = pod.Items("status", "initContainerStatuses")
                    .Concat(pod.Items("status", "containerStatuses"));
                foreach (var status in statuses.Where(status => HasRun(status) && IsRequested(status.Text("name"))))
                {
                    var name = status.Text("name");
                    var run = (pod.Text("metadata", "uid"), name, (int)(status.Number("restartCount") ?? 0));
                    if (readers.ContainsKey(run)) continue;
                    if (readers.Values.Count(reader => !reader.IsCompleted) >= ContainersMax) continue;
                    readers.Add(run, ReadAsync(
                        new(pod.Text("metadata", "namespace"), pod.Text("metadata", "name"), name, Follow: true,
                            TailLines: request.TailLines), lines, cancellationToken));
                }
            }
        }
        catch (Exception exception) when (exception is ApiException or StoreUnavailableException)
        {
            problem = exception;
        }
        catch (OperationCanceledException)
        {
            // Disconnect or shutdown.
            problem = null;
        }

        // Completing the channel ends the client's stream, which cancels the readers.
        lines.TryComplete(problem);
        await Task.WhenAll(readers.Values);

        bool IsRequested(string name) => string.IsNullOrEmpty(request.Container) || request.Container == name;
    }

    private static bool HasRun(JsonObject status) => status.Number("restartCount") > 0
        || status.At("state", "running") is not null || status.At("state", "terminated") is not null;

    private async Task ReadAsync(
        PodLogQuery query, ChannelWriter<LiveLogLine> lines, CancellationToken cancellationToken)
    {
        try
        {
            var splitter = new LogLines();
            await foreach (var chunk in context.Logs.ReadAsync(query, cancellationToken))
            {
                await WriteAsync(splitter.Add(chunk.Span));
            }

            await WriteAsync(splitter.End());
        }
        catch (Exception rejection) when (rejection is ApiException or IOException)
        {
            lines.TryWrite(new(query.Pod, query.Container, rejection.Message, Problem: true));
        }
        catch (Exception end) when (end is OperationCanceledException or ChannelClosedException)
        {
            // Disconnect or shutdown.
            return;
        }

        async Task WriteAsync(IEnumerable<string> texts)
        {
            foreach (var text in texts)
            {
                await lines.WriteAsync(new(query.Pod, query.Container, text), cancellationToken);
            }
        }
    }

    // Returns whether the pod is the object or one of its direct or indirect dependents.
    private bool BelongsTo(JsonObject pod, ResourceObject workload)
    {
        var view = context.Pipeline.Context.Store.Latest;
        var kinds = context.Pipeline.Context.Kinds.Latest;
        var pending = new Queue<JsonObject>([pod]);
        var seen = new HashSet<string>();
        while (pending.TryDequeue(out var one) && seen.Count < OwnersMax)
        {
            if (one.Text("metadata", "uid") == workload.Uid) return true;
            if (!seen.Add(one.Text("metadata", "uid"))) continue;
            foreach (var owner in one.Items("metadata", "ownerReferences"))
            {
                if (owner.Text("uid") == workload.Uid) return true;
                var kind = GroupVersionKind.From(owner.Text("apiVersion"), owner.Text("kind"));
                if (!kinds.TryFind(kind, out var resource)) continue;
                var @namespace = resource.IsNamespaced ? pod.Text("metadata", "namespace") : null;
                if (view.Find(resource, @namespace, owner.Text("name")) is not { } record) continue;
                var document = StoredObjects.ToDocument(record);
                if (document.Text("metadata", "uid") == owner.Text("uid")) pending.Enqueue(document);
            }
        }

        return false;
    }
}
