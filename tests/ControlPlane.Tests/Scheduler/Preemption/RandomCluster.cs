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
    private const string Port = NodeTable.HostPortPrefix + "TCP/80@10.0.0.1";

    private readonly NodeTable _table = new();
    private readonly QueueTree _tree;
    private Dictionary<QueueNode, double> _shares = [];
    private readonly PreemptionCache _memory = new();
    private string _remembered = "";
    private int _clock;

    public RandomCluster(long[] cpus, params QueueSettings[] queues)
    {
        foreach (var cpu in cpus) AddNode(cpu, 100);
        _tree = new(_table, queues);
    }

    public RandomCluster(Random random)
    {
        for (var count = random.Next(1, 5); count > 0; count--) AddNode(random.Next(2, 13), random.Next(2, 13));
        var names = Enumerable.Range(0, random.Next(1, 7)).Select(number => $"{number}").ToList();
        _tree = new(_table, [.. names.Select(name => new QueueSettings(name, $"{random.Next(2 * names.Count)}")
        {
            Weight = random.Next(1, 4),
            Tier = random.Next(3) == 0 ? (QueueTier)random.Next(3) : null,
            Guarantee = random.Next(4) == 0 ? Amounts(random.Next(1, 6), random.Next(1, 6)) : [],
            Limit = random.Next(6) == 0 ? Amounts(random.Next(6, 15), random.Next(6, 15)) : [],
        })]);
        for (var count = random.Next(2, 20); count > 0; count--)
        {
            Add(names[random.Next(names.Count)], random.Next(PrioritiesMax), random.Next(0, 6), random.Next(0, 6),
                hasPort: random.Next(5) == 0);
        }

        Share();
    }

    public List<ModelPod> Pods { get; } = [];

    public ModelPod Add(string queue, int priority, long cpu, long memory = 0, bool hasPort = false)
    {
        ImmutableArray<ResourceAmount> requests = [.. Amounts(cpu, memory), new(2, 1)];
        if (hasPort) requests = requests.Add(new(_table.ResourceId(Port), 1));
        var pod = new ModelPod(
            Pods.Count, _tree.Find(queue)!, priority, new(requests, PlacementConstraints.None, false));
        Pods.Add(pod);
        return pod;
    }

    public void Run(string queue, int row, int priority, long cpu) => Start(Add(queue, priority, cpu), row);

    /// <summary>Computes each queue's entitlement. Call after adding all pods.</summary>
    public void Share()
    {
        var demands = Pods.GroupBy(pod => pod.Queue).ToDictionary(queue => queue.Key, queue => queue
            .Where(pod => pod.Class.FitsEmptyNode(_table)).SelectMany(pod => pod.Class.Requests)
            .GroupBy(asked => asked.Resource)
            .ToDictionary(asked => asked.Key, asked => (Int128)asked.Sum(one => one.Amount)));
        _shares = Entitlement.Of(_tree, demands).ToDictionary(queue => queue.Key, queue => queue.Value.Share);
    }

    public PreemptionCandidate<ModelPod>? Search(ModelPod wanted)
    {
        var coverages = Pods.Select(pod => pod.Queue).Distinct().ToDictionary(queue => queue, CoverageOf);
        var found = Find(new());
        // A cached search gives the same result, as long as the borrowing and terminating pods are unchanged.
        var state = string.Join(' ', Pods.Where(pod => pod.Row >= 0).Select(pod =>
            (pod.IsTerminating ? 2 : 0) + (coverages[pod.Queue].IsBorrowing(pod) ? 1 : 0) is var kind and > 0
                ? $"{pod.Number}:{kind}" : ""));
        if (state != _remembered) _memory.Clear();
        _remembered = state;
        var again = Find(_memory);
        Assert.Equal((found?.Row, Reported(found)), (again?.Row, Reported(again)));
        return found;

        PreemptionCandidate<ModelPod>? Find(PreemptionCache memory) => VictimSearch.Find(
            _tree, coverages[wanted.Queue].PreemptorOf(wanted.Class, wanted.Priority),
            row =>
                Pods.Where(pod => pod.Row == row).Select(pod => new VictimCandidate<ModelPod>(pod, pod.Class, pod.Queue,
                pod.Priority, -pod.Start, coverages[pod.Queue].IsBorrowing(pod), pod.IsTerminating)),
            (_, _) => true, memory, out _);

        static string? Reported(PreemptionCandidate<ModelPod>? found) =>
            found is null ? null : string.Join(' ', found.Victims.Select(victim => victim.Number));
    }

    /// <summary>
    /// Checks that updating a coverage incrementally and rebuilding it give the same result for every pending pod.
    /// </summary>
    private void CheckReplaced(Coverage<ModelPod> followed, ModelPod came, IEnumerable<ModelPod> gone)
    {
        var own = gone.Where(pod => pod.Queue == came.Queue).Select(pod => (pod.Class, pod.Priority));
        if (!followed.TryReplace(own, came.Class, came.Priority)) return;
        var fresh = CoverageOf(came.Queue);
        foreach (var pod in Pods.Where(pod => pod.Queue == came.Queue && pod.Row < 0))
        {
            Assert.Equal(fresh.PreemptorOf(pod.Class, pod.Priority), followed.PreemptorOf(pod.Class, pod.Priority));
        }
    }

    /// <summary>Starts a pod by preempting others, if allowed.</summary>
    /// <returns>The number of victims, or null if the pod cannot start.</returns>
    public int? Preempt(ModelPod pod)
    {
        if (Search(pod) is not { } found) return null;
        var coverage = CoverageOf(pod.Queue);
        foreach (var victim in found.Victims) Stop(victim);
        Assert.True(Fits(pod, found.Row));
        foreach (var victim in found.Victims)
        {
            // Each victim must be necessary.
            var row = found.Row;
            victim.Class.Assign(_table, row);
            _tree.Allocate(victim.Queue, victim.Class.Requests);
            Assert.False(Fits(pod, row));
            victim.Class.Unassign(_table, row);
            _tree.Release(victim.Queue, victim.Class.Requests);
        }

        Start(pod, found.Row);
        CheckReplaced(coverage, pod, found.Victims);
        return found.Victims.Length;
    }

    /// <summary>Starts one pending pod.</summary>
    /// <returns>False if none can start.</returns>
    public bool Step(Random random, ref int displacedCount)
    {
        var waiting = Pods.Where(pod => pod.Row < 0).ToArray();
        random.Shuffle(waiting);
        foreach (var pod in waiting)
        {
            if (Preempt(pod) is not { } count) continue;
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

        IEnumerable<int> Count(Func<ModelPod, bool> counts) => Enumerable.Range(1, PrioritiesMax)
            .Select(step => Pods.Count(pod => pod.Row >= 0 && pod.Priority == PrioritiesMax - step && counts(pod)));
    }

    private static ImmutableArray<ResourceAmount> Amounts(long cpu, long memory) => [new(0, cpu), new(1, memory)];

    private Coverage<ModelPod> CoverageOf(QueueNode queue) => new(_tree, queue, _shares.GetValueOrDefault(queue),
        Pods.Where(pod => pod.Queue == queue && pod is { Row: >= 0, IsTerminating: false })
            .OrderByDescending(pod => pod.Priority).ThenBy(pod => pod.Start)
            .Select(pod => (pod, pod.Class, pod.Priority)));

    private void AddNode(long cpu, long memory) => _table.Set(
        new($"n{_table.RowCount}", ImmutableDictionary<string, string>.Empty, [], false),
        [.. Amounts(cpu, memory), new(2, 9)]);

    private bool Fits(ModelPod pod, int row) => _tree.FindExceededLimit(pod.Queue, pod.Class.Requests) is null
        && pod.Class.Requests.All(asked => _table.FreeOf(row, asked.Resource) >= asked.Amount);

    private void Start(ModelPod pod, int row)
    {
        pod.Row = row;
        pod.Start = ++_clock;
        pod.Class.Assign(_table, row);
        _tree.Allocate(pod.Queue, pod.Class.Requests);
    }

    private void Stop(ModelPod pod)
    {
        pod.Class.Unassign(_table, pod.Row);
        _tree.Release(pod.Queue, pod.Class.Requests);
        pod.Row = -1;
    }

    internal sealed class ModelPod(int number, QueueNode queue, int priority, PodClass wanted)
    {
        public int Number => number;

        public QueueNode Queue => queue;

        public int Priority => priority;

        public PodClass Class => wanted;

        public int Row { get; set; } = -1;

        /// <summary>The start order. Later pods have higher numbers.</summary>
        public int Start { get; set; }

        public bool IsTerminating { get; set; }
    }
}
