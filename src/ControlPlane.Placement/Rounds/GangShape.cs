using System.Collections.Immutable;
using ControlPlane.Placement.Affinity;

namespace ControlPlane.Placement.Rounds;

/// <summary>
/// Describes which pods of a list must be placed together: all pods of a group, or enough of the groups in a tree.
/// </summary>
/// <remarks>
/// Pods are numbered from 0, part by part. The search is greedy: a part keeps the first domain that fits it, unless its
/// parent group fails as a whole.
/// </remarks>
public sealed class GangShape
{
    private readonly ColocationRule? _colocation;
    private readonly int _partCountMin;

    // Largest first, since small parts can fit in the remaining capacity.
    private readonly ImmutableArray<(GangShape Shape, int FirstPod)> _parts = [];

    /// <summary>Creates a group that needs all of its pods.</summary>
    /// <param name="colocation">The topology constraint, or null.</param>
    public GangShape(int podCount, ColocationRule? colocation)
    {
        PodCount = podCount;
        _colocation = colocation;
    }

    /// <summary>Creates a group of groups.</summary>
    /// <param name="partCountMin">The number of parts required, at least 1. No more are placed.</param>
    /// <param name="colocation">The topology constraint, or null.</param>
    public GangShape(IEnumerable<GangShape> parts, int partCountMin, ColocationRule? colocation)
    {
        var numbered = new List<(GangShape Shape, int FirstPod)>();
        foreach (var part in parts)
        {
            numbered.Add((part, PodCount));
            PodCount += part.PodCount;
        }

        _parts = [.. numbered.OrderByDescending(part => part.Shape.PodCount)];
        _partCountMin = partCountMin;
        _colocation = colocation;
    }

    /// <summary>The total number of pods, including optional ones.</summary>
    public int PodCount { get; }

    /// <summary>Places enough pods, or none. Domains are tried top-down, such as a zone and then its racks.</summary>
    /// <param name="place">Places the pod with the given number. Returns false if it does not fit.</param>
    /// <param name="undoLast">Undoes the most recent placement.</param>
    /// <param name="triesDomains">If false, a group's first pod determines its domain and no other is tried.</param>
    public bool TryPlace(Func<int, bool> place, Action undoLast, bool triesDomains = true)
    {
        var placedCount = 0;
        return Try(this, 0);

        bool Try(GangShape shape, int first) => ColocationRule.TryDomains(triesDomains ? shape._colocation : null, () =>
        {
            if (shape._parts.IsEmpty) return TryPods(first, shape.PodCount);
            // If some parts are optional, also try smallest first: one large part can use the capacity of two small
            // ones.
            return TryParts(shape._parts, shape._partCountMin, first)
                || (shape._partCountMin < shape._parts.Length
                    && TryParts([.. shape._parts.Reverse()], shape._partCountMin, first));
        });

        bool TryPods(int first, int count)
        {
            var before = placedCount;
            while (placedCount - before < count && place(first + placedCount - before)) placedCount++;
            if (placedCount - before == count) return true;
            UndoTo(before);
            return false;
        }

        bool TryParts(ImmutableArray<(GangShape Shape, int FirstPod)> parts, int missingCount, int first)
        {
            var before = placedCount;
            for (var index = 0; missingCount > 0 && missingCount <= parts.Length - index; index++)
            {
                if (Try(parts[index].Shape, first + parts[index].FirstPod)) missingCount--;
            }

            if (missingCount > 0) UndoTo(before);
            return missingCount == 0;
        }

        void UndoTo(int count)
        {
            for (; placedCount > count; placedCount--) undoLast();
        }
    }
}
