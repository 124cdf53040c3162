using System.Numerics;
using System.Runtime.CompilerServices;

namespace ControlPlane.Placement.Packing;

/// <summary>
/// Tracks the nodes that can currently fit a large pod, and steers smaller pods away from them when they are scarce.
/// </summary>
/// <remarks>Otherwise the churn of small pods leaves some usage on every node, and large pods starve.</remarks>
internal abstract class ProtectedNodes<TPod>
    where TPod : class, ICountedPod
{
    private const int ShapesMax = 64;

    // The safety margin above the expected demand, in standard deviations.
    private const int Deviations = 3;

    private readonly List<TPod> _big = [];
    private readonly int[] _hostCount = new int[ShapesMax];
    private ulong[] _hostOf = [];
    private int[] _seenAt = [];

    /// <summary>Incremented whenever all nodes must be re-evaluated.</summary>
    protected int Epoch { get; private set; }

    /// <summary>Starts protecting nodes for a shape. At most 64 shapes are tracked.</summary>
    public void Track(TPod shape)
    {
        if (_big.Count == ShapesMax || _big.Contains(shape)) return;
        _big.Add(shape);
        Array.Clear(_seenAt);
        Epoch++;
    }

    /// <summary>Stops tracking shapes that are no longer in use.</summary>
    public void Untrack(Predicate<TPod> isGone)
    {
        if (_big.RemoveAll(isGone) > 0) Reset(_hostOf.Length);
    }

    /// <summary>Returns a bit mask of the large shapes that have too few nodes to give one up to this pod.</summary>
    /// <param name="runningInAFullCluster">
    /// The expected number of running pods in a full cluster, per arrival of a shape.
    /// </param>
    public ulong ScarceFor(TPod pod, double runningInAFullCluster)
    {
        if (_big.Count == 0) return 0;
        RefreshNodes();
        var scarce = 0UL;
        for (var index = 0; index < _big.Count; index++)
        {
            var big = _big[index];
            if (!IsSmaller(pod, big)) continue;
            var expected = big.SeenCount * runningInAFullCluster;
            var wanted = expected - big.RunningCount + (Deviations * Math.Sqrt(expected));
            if (_hostCount[index] <= wanted) scarce |= 1UL << index;
        }

        return scarce;
    }

    /// <summary>Returns whether placing the pod would stop a node from fitting one of the scarce shapes.</summary>
    /// <param name="node">The node's index.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsProtected(int node, TPod pod, ulong scarce) =>
        scarce != 0 && LosesAny(node, pod, _hostOf[node] & scarce);

    private bool LosesAny(int node, TPod pod, ulong hosted)
    {
        for (var lost = hosted; lost != 0; lost &= lost - 1)
        {
            if (!CanFit(node, _big[BitOperations.TrailingZeroCount(lost)], pod)) return true;
        }

        return false;
    }

    /// <summary>Resets the state for the given number of nodes.</summary>
    protected void Reset(int nodeCount)
    {
        _hostOf = new ulong[nodeCount];
        _seenAt = new int[nodeCount];
        Array.Clear(_hostCount);
        Epoch++;
    }

    /// <summary>Calls <see cref="RefreshNode"/> for each node that may have changed.</summary>
    protected abstract void RefreshNodes();

    /// <summary>Re-evaluates a node if it has changed.</summary>
    /// <param name="version">The version of its free amounts. Never 0.</param>
    protected void RefreshNode(int node, int version)
    {
        if (_seenAt[node] == version) return;
        _seenAt[node] = version;
        var now = 0UL;
        for (var big = 0; big < _big.Count; big++)
        {
            if (CanFit(node, _big[big])) now |= 1UL << big;
        }

        for (var changed = now ^ _hostOf[node]; changed != 0; changed &= changed - 1)
        {
            var big = BitOperations.TrailingZeroCount(changed);
            _hostCount[big] += (now >> big & 1) != 0 ? 1 : -1;
        }

        _hostOf[node] = now;
    }

    protected abstract bool IsSmaller(TPod pod, TPod big);

    protected abstract bool CanFit(int node, TPod big);

    /// <summary>Returns whether a node would still fit a large pod after a smaller one is placed on it.</summary>
    protected abstract bool CanFit(int node, TPod big, TPod besides);
}

/// <summary>A group of pods that packing treats as identical.</summary>
internal interface ICountedPod
{
    /// <summary>The number of such pods that are assigned to a node.</summary>
    int RunningCount { get; }

    /// <summary>The number of such pods that have arrived, with older arrivals decayed.</summary>
    double SeenCount { get; }
}
