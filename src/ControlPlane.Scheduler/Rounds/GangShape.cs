using System.Collections.Immutable;
using ControlPlane.Scheduler.Neighbours;

namespace ControlPlane.Scheduler.Rounds;

/// <summary>Says which pods of a list must find room at once: all of one group, or those of enough groups of a
/// tree.</summary>
/// <remarks>The pods are numbered from 0, part after part. The search is greedy: a part keeps the first domain that has
/// room for it, until the group above it fails as a whole.</remarks>
public sealed class GangShape
{
    private readonly TogetherRule? _together;
    private readonly int _partCountMin;

    // The largest first: small ones fit into what it leaves.
    private readonly ImmutableArray<(GangShape Shape, int FirstPod)> _parts = [];

    /// <summary>A group of which every pod is needed.</summary>
    /// <param name="together">Null: the pods may be anywhere.</param>
    public GangShape(int podCount, TogetherRule? together) => (PodCount, _together) = (podCount, together);

    /// <summary>A group of groups.</summary>
    /// <param name="partCountMin">The number of parts that is enough, at least 1. No more are placed.</param>
    /// <param name="together">Null: the parts may be anywhere.</param>
    public GangShape(IEnumerable<GangShape> parts, int partCountMin, TogetherRule? together)
    {
        var numbered = new List<(GangShape Shape, int FirstPod)>();
        foreach (var part in parts)
        {
            numbered.Add((part, PodCount));
            PodCount += part.PodCount;
        }

        _parts = [.. numbered.OrderByDescending(part => part.Shape.PodCount)];
        (_partCountMin, _together) = (partCountMin, together);
    }

    /// <summary>The number of pods in the list, needed or not.</summary>
    public int PodCount { get; }

    /// <summary>Places enough pods, or none. Domains are tried from the top down: a zone, then racks in it.</summary>
    /// <param name="place">Takes room for the pod with a number. False: there is none.</param>
    /// <param name="undoLast">Gives back the room that was taken last.</param>
    /// <param name="triesDomains">False: the first pod of a group chooses the domain, and no other is tried.</param>
    public bool TryPlace(Func<int, bool> place, Action undoLast, bool triesDomains = true)
    {
        var placedCount = 0;
        return Try(this, 0);

        bool Try(GangShape shape, int first) => TogetherRule.TryDomains(triesDomains ? shape._together : null, () =>
        {
            if (shape._parts.IsEmpty) return TryPods(first, shape.PodCount);
            // Where not every part is needed, one large part may take the room of two small ones.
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
