using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Packing;
using ControlPlane.Placement.Queues;

namespace ControlPlane.Placement.Rounds;

/// <summary>
/// One scheduling round over several queues. The tree determines the order between queues. Within a queue, a pod that
/// does not fit does not block those behind it.
/// </summary>
public static class Round
{
    /// <summary>Places pods and allocates their requests in the table and the tree.</summary>
    /// <param name="backlogs">One per queue with pending pods. They can be reused in the next round.</param>
    /// <param name="placementsMax">The number of placements after which the round ends.</param>
    /// <param name="packing">The learned packing, or null for best fit.</param>
    public static void Place(NodeTable table, QueueTree tree, IReadOnlyList<QueueBacklog> backlogs, int placementsMax,
        NodePacking? packing = null)
    {
        table.TrimChanges();
        var chooser = new RowChooser(table, packing);
        if (backlogs is [{ Pods.IsEmpty: false, Gangs.Count: 0 } only] && !QueueTree.IsLimited(only.Queue))
        {
            // Fast path: a single unlimited queue needs no fair-share computation.
            only.Reset(0);
            PlaceRest(tree, only, chooser, placementsMax);
            return;
        }

        tree.StartRound();
        var openCount = backlogs.Count;
        for (var index = 0; index < backlogs.Count; index++)
        {
            backlogs[index].Reset(index);
            PublishNext(backlogs[index]);
        }

        while (placementsMax > 0 && tree.Next() is { } queue)
        {
            var backlog = backlogs[queue.LineIndex];
            if (backlog.Gangs.Count > 0 && backlog.Gangs.TryGetValue(backlog.Position, out var gang))
            {
                if (PlaceGang(table, tree, backlog, gang, packing, isTrial: false)) placementsMax -= gang.PodCount;
                else backlog.RejectedGangs.Add(backlog.Position);
                chooser = new(table, packing);
                Advance(backlog);
                continue;
            }

            if (openCount == 1 && backlog.Gangs.Count == 0 && !QueueTree.IsLimited(queue))
            {
                PlaceRest(tree, backlog, chooser, placementsMax);
                return;
            }

            var wanted = backlog.Pods[backlog.Position];
            // Check again: another queue may have used up a shared ancestor's limit.
            if (tree.FindExceededLimit(queue, wanted.Requests) is null
                && chooser.Place(wanted) is var row and not BestFit.None)
            {
                tree.Allocate(queue, wanted.Requests);
                backlog.Placed.Add((backlog.Position, row, chooser.LastGpus));
                backlog.OnPlaced?.Invoke(backlog.Position, row, chooser.LastGpus);
                placementsMax--;
            }

            Advance(backlog);
        }

        void Advance(QueueBacklog backlog)
        {
            backlog.Advance();
            PublishNext(backlog);
        }

        void PublishNext(QueueBacklog backlog)
        {
            // A turn is decided for a queue's next pod, so one that does not fit would hide those behind it.
            var mustFit = openCount > 1 && tree.Past.IsKnown;
            while (backlog.HasNext && !CanStart(table, tree, backlog, mustFit, packing)) backlog.Advance();
            tree.SetNext(backlog.Queue, backlog.HasNext ? backlog.NextRequests() : default);
            if (!backlog.HasNext) openCount--;
        }
    }

    /// <summary>Returns the row that a pod would get now, or <see cref="BestFit.None"/>. Allocates nothing.</summary>
    public static int Preview(NodeTable table, PodClass wanted, NodePacking? packing) =>
        new RowChooser(table, packing).Preview(wanted);

    /// <summary>Returns false if a queue's next pod or gang certainly cannot start in this round.</summary>
    /// <param name="mustFit">Whether to search the nodes, rather than rely on what is known.</param>
    private static bool CanStart(
        NodeTable table, QueueTree tree, QueueBacklog backlog, bool mustFit, NodePacking? packing)
    {
        var wanted = backlog.Pods[backlog.Position];
        if (wanted.IsKnownUnschedulable(table)) return false;
        if (tree.FindExceededLimit(backlog.Queue, wanted.Requests) is not null) return false;
        if (!mustFit) return true;
        if (backlog.Gangs.Count > 0 && backlog.Gangs.TryGetValue(backlog.Position, out var gang))
        {
            if (PlaceGang(table, tree, backlog, gang, packing, isTrial: true)) return true;
            backlog.RejectedGangs.Add(backlog.Position);
            return false;
        }

        if (wanted != backlog.Fitting && Preview(table, wanted, packing) == BestFit.None) return false;
        backlog.Fitting = wanted;
        return true;
    }

    /// <summary>Places a queue's next gang, either entirely or not at all.</summary>
    /// <param name="isTrial">Whether to undo the placement even if it succeeds.</param>
    private static bool PlaceGang(
        NodeTable table, QueueTree tree, QueueBacklog backlog, GangShape gang, NodePacking? packing, bool isTrial)
    {
        var chooser = new RowChooser(table, packing);
        var before = table.AvailabilityVersion;
        var placedCount = backlog.Placed.Count;
        var isPlaced = gang.TryPlace(TryPlacePod, UndoLast);
        while (isTrial && backlog.Placed.Count > placedCount) UndoLast();
        // No capacity was freed overall, so unschedulable pods need not be retried.
        table.AvailabilityVersion = before;
        return isPlaced;

        bool TryPlacePod(int number)
        {
            var wanted = backlog.Pods[backlog.Position + number];
            if (tree.FindExceededLimit(backlog.Queue, wanted.Requests) is null
                && chooser.Place(wanted) is var row and not BestFit.None)
            {
                tree.Allocate(backlog.Queue, wanted.Requests);
                backlog.Placed.Add((backlog.Position + number, row, chooser.LastGpus));
                return true;
            }

            // A pod of this class may still fit on its own, or in another domain.
            wanted.ClearUnschedulable();
            return false;
        }

        void UndoLast()
        {
            var (pod, row, gpus) = backlog.Placed[^1];
            backlog.Placed.RemoveAt(backlog.Placed.Count - 1);
            backlog.Pods[pod].Unassign(table, row, gpus);
            tree.Release(backlog.Queue, backlog.Pods[pod].Requests);
            // The chooser's cached row may no longer be the best.
            chooser = new(table, packing);
        }
    }

    /// <summary>
    /// Places the pods of the last queue that has any. No limit or other queue can intervene, so the tree is updated
    /// once per run of identical pods.
    /// </summary>
    private static void PlaceRest(QueueTree tree, QueueBacklog backlog, RowChooser chooser, int placementsMax)
    {
        var alike = backlog.Pods[backlog.Position];
        var alikeCount = 0;
        for (; backlog.HasNext && placementsMax > 0; backlog.Position++)
        {
            var wanted = backlog.Pods[backlog.Position];
            if (!ReferenceEquals(wanted, alike))
            {
                tree.Allocate(backlog.Queue, alike.Requests, alikeCount);
                alike = wanted;
                alikeCount = 0;
            }

            var row = chooser.Place(wanted);
            if (row == BestFit.None) continue;
            backlog.Placed.Add((backlog.Position, row, chooser.LastGpus));
            backlog.OnPlaced?.Invoke(backlog.Position, row, chooser.LastGpus);
            alikeCount++;
            placementsMax--;
        }

        tree.Allocate(backlog.Queue, alike.Requests, alikeCount);
    }
}
