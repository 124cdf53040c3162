using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Constraints;
using ControlPlane.Scheduler.Preemption;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Tests.Scheduler.Preemption;

/// <summary>A model of nodes, queues and pods that preempt each other.</summary>
internal sealed class RandomCluster
{
    private const int PrioritiesMax = 3;

    // Pods with this host port conflict with each other.
    private const string Port = NodeTable.HostPortPrefix + "TCP/80";

    private readonly NodeTable _table = new();
    private readonly QueueTree _tree;
    private Dictionary<QueueNode, double> _shares = [];
    private readonly SearchMemory _memory = new();
    private string _remembered = "";
    private int _clock;

    public RandomCluster(long[] cpus, params QueueTerms[] queues)
    {
        foreach (var cpu in cpus) AddNode(cpu, 100);
        _tree = new(_table, queues);
    }

    public RandomCluster(Random chance)
    {
        for (var count = chance.Next(1, 5); count > 0; count--) AddNode(chance.Next(2, 13), chance.Next(2, 13));
        var names = Enumerable.Range(0, chance.Next(1, 7)).Select(number => $"{number}").ToList();
        _tree = new(_table, [.. names.Select(name => new QueueTerms(name, $"{chance.Next(2 * names.Count)}")
        {
            Weight = chance.Next(1, 4),
            Tier = chance.Next(3) == 0 ? (QueueTier)chance.Next(3) : null,
            Guarantee = chance.Next(4) == 0 ? Amounts(chance.Next(1, 6), chance.Next(1, 6)) : [],
            Limit = chance.Next(6) == 0 ? Amounts(chance.Next(6, 15), chance.Next(6, 15)) : [],
        })]);
        for (var count = chance.Next(2, 20); count > 0; count--)
        {
            Add(names[chance.Next(names.Count)], chance.Next(PrioritiesMax), chance.Next(0, 6), chance.Next(0, 6),
                hasPort: chance.Next(5) == 0);
        }

        Share();
    }

    public List<Guest> Pods { get; } = [];

    public Guest Add(string queue, int priority, long cpu, long memory = 0, bool hasPort = false)
    {
        ImmutableArray<ResourceAmount> requests = [.. Amounts(cpu, memory), new(2, 1)];
        if (hasPort) requests = requests.Add(new(_table.ResourceId(Port), 1));
        var pod = new Guest(Pods.Count, _tree.Find(queue)!, priority, new(requests, PlacementConstraints.None, false));
        Pods.Add(pod);
        return pod;
    }

    public void Run(string queue, int row, int priority, long cpu) => Start(Add(queue, priority, cpu), row);

    /// <summary>Computes each queue's entitlement. Call after adding all pods.</summary>
    public void Share()
    {
        var demands = Pods.GroupBy(pod => pod.Queue).ToDictionary(queue => queue.Key, queue => queue
            .Where(pod => pod.Class.IsPossible(_table)).SelectMany(pod => pod.Class.Requests)
            .GroupBy(asked => asked.Resource)
            .ToDictionary(asked => asked.Key, asked => (Int128)asked.Sum(one => one.Amount)));
        _shares = Entitlement.Of(_tree, demands).ToDictionary(queue => queue.Key, queue => queue.Value.Share);
    }

    public Displacement<Guest>? Search(Guest wanted)
    {
        var coverages = Pods.Select(pod => pod.Queue).Distinct().ToDictionary(queue => queue, CoverageOf);
        var found = Find(new());
        // A cached search gives the same result, as long as the borrowing and terminating pods are unchanged.
        var state = string.Join(' ', Pods.Where(pod => pod.Row >= 0).Select(pod =>
            (pod.IsLeaving ? 2 : 0) + (coverages[pod.Queue].IsBorrowing(pod) ? 1 : 0) is var kind and > 0
                ? $"{pod.Number}:{kind}" : ""));
        if (state != _remembered) _memory.Clear();
        _remembered = state;
        var again = Find(_memory);
        Assert.Equal((found?.Row, Told(found)), (again?.Row, Told(again)));
        return found;

        Displacement<Guest>? Find(SearchMemory memory) => VictimSearch.Find(
            _tree, coverages[wanted.Queue].SeekerOf(wanted.Class, wanted.Priority),
            row => Pods.Where(pod => pod.Row == row).Select(pod => new RoomHolder<Guest>(pod, pod.Class, pod.Queue,
                pod.Priority, -pod.Start, coverages[pod.Queue].IsBorrowing(pod), pod.IsLeaving)),
            (_, _) => true, memory, out _);

        static string? Told(Displacement<Guest>? found) =>
            found is null ? null : string.Join(' ', found.Victims.Select(victim => victim.Number));
    }

    /// <summary>
    /// Checks that updating a coverage incrementally and rebuilding it give the same result for every pending pod.
    /// </summary>
    private void CheckReplaced(Coverage<Guest> followed, Guest came, IEnumerable<Guest> gone)
    {
        var own = gone.Where(pod => pod.Queue == came.Queue).Select(pod => (pod.Class, pod.Priority));
        if (!followed.TryReplace(own, came.Class, came.Priority)) return;
        var anew = CoverageOf(came.Queue);
        foreach (var pod in Pods.Where(pod => pod.Queue == came.Queue && pod.Row < 0))
        {
            Assert.Equal(anew.SeekerOf(pod.Class, pod.Priority), followed.SeekerOf(pod.Class, pod.Priority));
        }
    }

    /// <summary>Starts a pod by preempting others, if allowed.</summary>
    /// <returns>The number of victims, or null if the pod cannot start.</returns>
    public int? Displace(Guest pod)
    {
        if (Search(pod) is not { } found) return null;
        var coverage = CoverageOf(pod.Queue);
        foreach (var victim in found.Victims) Stop(victim);
        Assert.True(HasRoom(pod, found.Row));
        foreach (var victim in found.Victims)
        {
            // Each victim must be necessary.
            var row = found.Row;
            victim.Class.Enter(_table, row);
            _tree.Take(victim.Queue, victim.Class.Requests);
            Assert.False(HasRoom(pod, row));
            victim.Class.Leave(_table, row);
            _tree.Give(victim.Queue, victim.Class.Requests);
        }

        Start(pod, found.Row);
        CheckReplaced(coverage, pod, found.Victims);
        return found.Victims.Length;
    }

    /// <summary>Starts one pending pod.</summary>
    /// <returns>False if none can start.</returns>
    public bool Step(Random chance, ref int displacedCount)
    {
        var waiting = Pods.Where(pod => pod.Row < 0).ToArray();
        chance.Shuffle(waiting);
        foreach (var pod in waiting)
        {
            if (Displace(pod) is not { } count) continue;
            displacedCount += count;
            return true;
        }

        return false;
    }

    /// <summary>
    /// Returns the vector that must increase: covered pods by priority, then running pods by priority.
    /// </summary>
    public int[] Order()
    {
        var coverages = Pods.Select(pod => pod.Queue).Distinct().ToDictionary(queue => queue, CoverageOf);
        return [.. Count(pod => !coverages[pod.Queue].IsBorrowing(pod)), .. Count(_ => true)];

        IEnumerable<int> Count(Func<Guest, bool> counts) => Enumerable.Range(1, PrioritiesMax)
            .Select(step => Pods.Count(pod => pod.Row >= 0 && pod.Priority == PrioritiesMax - step && counts(pod)));
    }

    private static ImmutableArray<ResourceAmount> Amounts(long cpu, long memory) => [new(0, cpu), new(1, memory)];

    private Coverage<Guest> CoverageOf(QueueNode queue) => new(_tree, queue, _shares.GetValueOrDefault(queue),
        Pods.Where(pod => pod.Queue == queue && pod is { Row: >= 0, IsLeaving: false })
            .OrderByDescending(pod => pod.Priority).ThenBy(pod => pod.Start)
            .Select(pod => (pod, pod.Class, pod.Priority)));

    private void AddNode(long cpu, long memory) => _table.Set(
        new($"n{_table.RowCount}", ImmutableDictionary<string, string>.Empty, [], false),
        [.. Amounts(cpu, memory), new(2, 9)]);

    private bool HasRoom(Guest pod, int row) => _tree.LimitAgainst(pod.Queue, pod.Class.Requests) is null
        && pod.Class.Requests.All(asked => _table.FreeOf(row, asked.Resource) >= asked.Amount);

    private void Start(Guest pod, int row)
    {
        (pod.Row, pod.Start) = (row, ++_clock);
        pod.Class.Enter(_table, row);
        _tree.Take(pod.Queue, pod.Class.Requests);
    }

    private void Stop(Guest pod)
    {
        pod.Class.Leave(_table, pod.Row);
        _tree.Give(pod.Queue, pod.Class.Requests);
        pod.Row = -1;
    }

    internal sealed class Guest(int number, QueueNode queue, int priority, PodClass wanted)
    {
        public int Number => number;

        public QueueNode Queue => queue;

        public int Priority => priority;

        public PodClass Class => wanted;

        public int Row { get; set; } = -1;

        /// <summary>The start order. Later pods have higher numbers.</summary>
        public int Start { get; set; }

        public bool IsLeaving { get; set; }
    }
}
