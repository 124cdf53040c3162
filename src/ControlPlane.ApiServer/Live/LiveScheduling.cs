using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;

namespace ControlPlane.ApiServer.Live;

/// <summary>
/// Streams scheduling decisions. The scheduler runs on one server, but its bindings and reasons are stored in the pods,
/// so any server can serve this stream and a client can resume on another.
/// </summary>
internal sealed class LiveScheduling(LiveContext context, AccessGuard guard)
{
    private const int ChangesPerRead = 512;

    // Enough for several scheduling rounds under heavy load.
    private const int PodsMax = 8192;

    /// <returns>
    /// The scheduling rounds. Enumeration throws <see cref="ApiException"/> 410 if the reader's revision is compacted.
    /// </returns>
    /// <exception cref="ApiException">The request is invalid or forbidden.</exception>
    public IAsyncEnumerable<SchedulingEvent> Follow(
        SchedulingRequest? request, Caller caller, CancellationToken cancellationToken)
    {
        var pods = new LiveRequest
        {
            Resource = "pods",
            ApiVersion = "v1",
            Namespace = request?.Namespace,
            ResourceVersion = request?.ResourceVersion,
        };
        var selection = new LiveWatch(context, guard).Resolve(pods, caller, out var afterRevision);
        return FollowAsync(selection, afterRevision, cancellationToken);
    }

    private async IAsyncEnumerable<SchedulingEvent> FollowAsync(Selection selection, long? afterRevision,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        if (afterRevision is null)
        {
            var snapshot = await context.Pipeline.ListAsync(
                new ListRequest(selection, Freshness.Consistent), cancellationToken);
            afterRevision = snapshot.Revision;
            yield return new(snapshot.Revision.ToString(), [], [.. snapshot.Records
                .Where(record => StoredPods.NodeName(record.Value.Span).Length == 0)
                .Select(record => WaitingOf(StoredObjects.ToDocument(record))).OfType<WaitingPod>()]);
        }

        using var cursor = await context.Pipeline.WatchAsync(selection, afterRevision.Value, cancellationToken);
        await using var cancelled = cancellationToken.UnsafeRegister(
            static state => ((WatchCursor)state!).Wake(), cursor);
        var stale = context.Pipeline.Context.Staleness.RequireCurrent();
        await using var staled = stale.UnsafeRegister(static state => ((WatchCursor)state!).Wake(), cursor);
        var changes = new List<SelectedChange>();
        while (!cancellationToken.IsCancellationRequested)
        {
            LiveWatch.RequireCurrent(stale);
            var placed = new List<PlacedPod>();
            var waiting = new List<WaitingPod>();
            do
            {
                changes.Clear();
                cursor.Read(changes, ChangesPerRead);
                foreach (var change in changes) Add(change.Change, placed, waiting);
            }
            while (changes.Count > 0 && placed.Count + waiting.Count < PodsMax);

            if (placed.Count + waiting.Count > 0) yield return new(cursor.Revision.ToString(), placed, waiting);
            else await cursor.WaitAsync();
        }
    }

    private static void Add(ObjectChange change, List<PlacedPod> placed, List<WaitingPod> waiting)
    {
        if (change.IsDeletion) return;
        var node = StoredPods.NodeName(change.SelectableCurrent.Stored.Span);
        var before = change.IsCreation ? null : change.SelectablePrevious;
        if (node.Length > 0)
        {
            if (before is not null && StoredPods.NodeName(before.Stored.Span).Length > 0) return;
            placed.Add(new(change.Namespace!, change.Name, node));
        }
        else if (WaitingOf(change.SelectableCurrent.Document) is { } pod
            && (before is null || WaitingOf(before.Document) != pod))
        {
            waiting.Add(pod);
        }
    }

    // Returns null if the scheduler has not reported why the pod is pending.
    private static WaitingPod? WaitingOf(JsonObject pod)
    {
        var reason = pod.Items("status", "conditions").FirstOrDefault(condition =>
            condition.Text("type") == "PodScheduled" && condition.Text("status") == "False").Text("message");
        return reason.Length == 0 ? null : new(pod.Text("metadata", "namespace"), pod.Text("metadata", "name"), reason);
    }
}
