using System.Numerics;
using System.Runtime.CompilerServices;

namespace ControlPlane.Scheduler.Packing;

/// <summary>The nodes that could take a large pod now. When they are few, smaller pods leave them alone.</summary>
/// <remarks>Without this, small pods that come and go leave a little on every node, and a pod that needs much of one
/// waits for ever.</remarks>
internal abstract class KeptNodes<TPod>
    where TPod : class, ICountedPod
{
    private const int ShapesMax = 64;

    // Nodes kept beyond the expected need, in standard deviations of it.
    private const int Deviations = 3;

    private readonly List<TPod> _big = [];
    private readonly int[] _hostCount = new int[ShapesMax];
    private ulong[] _hostOf = [];
    private int[] _seenAt = [];

    /// <summary>Raised whenever every node must be looked at again.</summary>
    protected int Epoch { get; private set; }

    /// <summary>Keeps nodes for such pods from now on. There is room for 64 shapes.</summary>
    public void Watch(TPod shape)
    {
        if (_big.Count == ShapesMax || _big.Contains(shape)) return;
        _big.Add(shape);
        Array.Clear(_seenAt);
        Epoch++;
    }

    /// <summary>Forgets shapes that no pod has any more.</summary>
    public void Forget(Predicate<TPod> isGone)
    {
        if (_big.RemoveAll(isGone) > 0) Reset(_hostOf.Length);
    }

    /// <summary>The big shapes, one bit each, that would wait if a pod took one of their few nodes.</summary>
    /// <param name="runningInAFullCluster">By the number of pods of a shape that have come.</param>
    public ulong ScarceFor(TPod pod, double runningInAFullCluster)
    {
        if (_big.Count == 0) return 0;
        FollowNodes();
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

    /// <summary>Whether a node could take one of these big pods now, and no more once it has the pod.</summary>
    /// <param name="node">The index of the node.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsKept(int node, TPod pod, ulong scarce) =>
        scarce != 0 && LosesAny(node, pod, _hostOf[node] & scarce);

    private bool LosesAny(int node, TPod pod, ulong hosted)
    {
        for (var lost = hosted; lost != 0; lost &= lost - 1)
        {
            if (!HasRoomFor(node, _big[BitOperations.TrailingZeroCount(lost)], pod)) return true;
        }

        return false;
    }

    /// <summary>Begins anew with so many nodes.</summary>
    protected void Reset(int nodeCount)
    {
        _hostOf = new ulong[nodeCount];
        _seenAt = new int[nodeCount];
        Array.Clear(_hostCount);
        Epoch++;
    }

    /// <summary>Calls <see cref="Follow"/> for each node that may have changed.</summary>
    protected abstract void FollowNodes();

    /// <summary>Counts a node anew if it has changed.</summary>
    /// <param name="version">Of its free amounts; never 0.</param>
    protected void Follow(int node, int version)
    {
        if (_seenAt[node] == version) return;
        _seenAt[node] = version;
        var now = 0UL;
        for (var big = 0; big < _big.Count; big++)
        {
            if (HasRoomFor(node, _big[big])) now |= 1UL << big;
        }

        for (var changed = now ^ _hostOf[node]; changed != 0; changed &= changed - 1)
        {
            var big = BitOperations.TrailingZeroCount(changed);
            _hostCount[big] += (now >> big & 1) != 0 ? 1 : -1;
        }

        _hostOf[node] = now;
    }

    protected abstract bool IsSmaller(TPod pod, TPod big);

    protected abstract bool HasRoomFor(int node, TPod big);

    /// <summary>The same once the node has a smaller pod too.</summary>
    protected abstract bool HasRoomFor(int node, TPod big, TPod besides);
}

/// <summary>Pods that are alike to packing.</summary>
internal interface ICountedPod
{
    /// <summary>The number of such pods that have a node.</summary>
    int RunningCount { get; }

    /// <summary>The number of such pods that have come. Old ones count less and less.</summary>
    double SeenCount { get; }
}
