using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>The pods without a node of one gang, or else of one Job or other controller.</summary>
/// <param name="Owner">The controller of the first pod, or that pod.</param>
/// <param name="First">The oldest pod.</param>
internal sealed record WaitingRow(ResourceKey Owner, string QueueName, Pod First, List<ClusterItem> Pods, PodWait Wait)
{
    /// <summary>Its position, from 1, among the visible rows of its queue. Null if it cannot start.</summary>
    public int? Place { get; private init; }

    public bool IsReserving { get; private init; }

    /// <summary>Whether it is the first in the queue whose turn it is, not counting the reservation.</summary>
    public bool HasTurn { get; private init; }

    public string User => UserOf(First);

    /// <summary>Returns the reservation's holder, the row whose turn it is, and then the others by place.</summary>
    public static List<WaitingRow> LineOf(ClusterSnapshot cluster)
    {
        if (!cluster.Queued.Any()) return [];
        var reserving = ReservationRow.In(cluster)?.PodUid;
        var lastStarts = new Lazy<Dictionary<(string, string), DateTimeOffset?>>(() => LastStartsIn(cluster));
        var rows = cluster.Queued.GroupBy(UnitOf).Select(pods => Of([.. pods], cluster, reserving))
            .OrderBy(row => row.Owner.Name, StringComparer.Ordinal).ToLookup(row => row.Wait.IsQueued);
        var queues = cluster.Queues.ToLookup(item => item.Key.Name);
        var line = new List<WaitingRow>();
        foreach (var queue in rows[true].GroupBy(row => row.QueueName))
        {
            var order = new QueueLine(queues[queue.Key].FirstOrDefault()?.Object.ToDocument());
            var ordered = order.Order(queue, row => row.Pods.Select(item => item.Pod!), row => row.User, LastStartOf)
                .ToList();
            var next = queue.Key == cluster.Pool?.NextQueue ? ordered.FindIndex(row => !row.IsReserving) : -1;
            line.AddRange(ordered.Select((row, index) => row with { Place = index + 1, HasTurn = index == next }));

            DateTimeOffset? LastStartOf(string user) => lastStarts.Value.GetValueOrDefault((queue.Key, user));
        }

        return [.. line.OrderBy(row => (!row.IsReserving, !row.HasTurn, row.Place)), .. rows[false]];
    }

    private static WaitingRow Of(List<ClusterItem> pods, ClusterSnapshot cluster, string? reserving)
    {
        var first = pods.MinBy(pod => (pod.Created, pod.Key.Name))!;
        var owner = cluster.ControllerOf(first) ?? first;
        return new(owner.Key, cluster.QueueOf(first.Pod!), first.Pod!, pods, PodWait.Of(first.Pod!, cluster))
        {
            IsReserving = pods.Exists(pod => pod.Object.Uid == reserving),
        };
    }

    private static (string? Namespace, string Id) UnitOf(ClusterItem item) =>
        (item.Key.Namespace, item.Pod!.Spec.SchedulingGroup?.PodGroupName ?? item.OwnerUid ?? item.Object.Uid);

    private static string UserOf(Pod pod) =>
        pod.Metadata.Annotations?.GetValueOrDefault(Queue.SubmitterAnnotation) ?? "";

    private static Dictionary<(string, string), DateTimeOffset?> LastStartsIn(ClusterSnapshot cluster) =>
        cluster.ItemsOf(Pod.Resource).Select(item => item.Pod!).GroupBy(pod => (cluster.QueueOf(pod), UserOf(pod)))
            .ToDictionary(own => own.Key, own => own.Max(pod => pod.Status.StartTime));
}
