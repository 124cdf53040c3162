using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Tests.Placement.Queues;

/// <summary>One node and queues with unbounded demand for identical pods, as in the papers' examples.</summary>
internal sealed class Pool
{
    private readonly NodeTable _table = new();
    private readonly int _row;
    private readonly Dictionary<string, PodClass> _pods = [];
    private readonly SortedDictionary<string, int> _running = new(StringComparer.Ordinal);

    /// <param name="capacity">The amount of each resource.</param>
    /// <param name="queues">Each queue and its pod's requests, or null if it has no pods.</param>
    public Pool(long[] capacity, params (QueueSettings Terms, long[]? Pod)[] queues)
    {
        _table.ResourceId("gpu");
        _row = _table.Set(new("n", ImmutableDictionary<string, string>.Empty, [], false),
            [.. Amounts(capacity), new(2, long.MaxValue / 8)]);
        Tree = new(_table, queues.Select(queue => queue.Terms));
        foreach (var (terms, pod) in queues)
        {
            if (pod is null) continue;
            // The table requires a pod slot for each pod, although the examples have no such resource.
            _pods.Add(terms.Name, new([.. Amounts(pod), new(2, 1)], PlacementConstraints.None, false));
            _running.Add(terms.Name, 0);
        }
    }

    public QueueTree Tree { get; }

    /// <summary>The number of running pods per queue, in name order.</summary>
    public string Running => string.Join(' ', _running.Values);

    /// <summary>Creates queue settings with the guarantee and limit given as plain amounts.</summary>
    public static QueueSettings Queue(
        string name, string? parent = null, int weight = 1, long[]? guarantee = null, long[]? limit = null) =>
        new(name, parent) { Weight = weight, Guarantee = Amounts(guarantee ?? []), Limit = Amounts(limit ?? []) };

    /// <summary>Starts pods until none fits.</summary>
    /// <returns>The queues served, in order.</returns>
    public string Fill()
    {
        var served = new List<string>();
        while (true)
        {
            // One placement per round exposes the order between queues.
            var lines = _pods.Select(queue => new QueueBacklog(Tree.Find(queue.Key)!, [queue.Value])).ToList();
            Round.Place(_table, Tree, lines, 1);
            if (lines.Find(line => line.Placed.Count > 0) is not { } line) return string.Join(' ', served);
            served.Add(line.Queue.Name);
            _running[line.Queue.Name]++;
        }
    }

    /// <summary>Repeatedly ends a random pod and gives its capacity to the next queue in fair-share order.</summary>
    public void Churn(int rounds)
    {
        var random = new Random(1);
        for (var round = 0; round < rounds; round++)
        {
            var ending = random.Next(_running.Values.Sum());
            var queue = _running.First(queue => (ending -= queue.Value) < 0).Key;
            _running[queue]--;
            _table.Release(_row, _pods[queue].Requests);
            Tree.Release(Tree.Find(queue)!, _pods[queue].Requests);
            Fill();
        }
    }

    /// <summary>Adds usage to a queue without running a round.</summary>
    public void Use(string queue, params long[] amounts) => Tree.Allocate(Tree.Find(queue)!, Amounts(amounts));

    /// <summary>Returns the order in which the queues would be served if each got one pod.</summary>
    public string Order()
    {
        Tree.StartRound();
        foreach (var (name, pod) in _pods) Tree.SetNext(Tree.Find(name)!, pod.Requests);
        var order = new List<string>();
        while (Tree.Next() is { } queue)
        {
            order.Add(queue.Name);
            Tree.SetNext(queue, default);
        }

        return string.Join(' ', order);
    }

    // Skip the table's third column, which is pods.
    private static ImmutableArray<ResourceAmount> Amounts(long[] amounts) =>
        [.. amounts.Select((amount, index) => new ResourceAmount(index < 2 ? index : index + 1, amount))];
}
