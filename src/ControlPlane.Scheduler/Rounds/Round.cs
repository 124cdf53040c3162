using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Packing;
using ControlPlane.Scheduler.Queues;

namespace ControlPlane.Scheduler.Rounds;

/// <summary>
/// One scheduling round over several queues. The tree determines the order between queues. Within a queue, a pod that
/// does not fit does not block those behind it.
/// </summary>
public static class Round
{
    /// <summary>Places pods and allocates their requests in the table and the tree.</summary>
    /// <param name="lines">One per queue with pending pods. They can be reused in the next round.</param>
    /// <param name="placementsMax">The number of placements after which the round ends.</param>
    /// <param name="packing">The learned packing, or null for best fit.</param>
    public static void Place(NodeTable table, QueueTree tree, IReadOnlyList<QueueLine> lines, int placementsMax,
        NodePacking? packing = null)
    {
        table.TrimChanges();
        var chooser = new RowChooser(table, packing);
        if (lines is [{ Pods.IsEmpty: false, Gangs.Count: 0 } only] && !QueueTree.IsLimited(only.Queue))
        {
            // Fast path: a single unlimited queue needs no fair-share computation.
            only.Begin(0);
            PlaceRest(tree, only, chooser, placementsMax);
            return;
        }

        tree.Begin();
        var openCount = 0;
        for (var index = 0; index < lines.Count; index++)
        {
            lines[index].Begin(index);
            Offer(lines[index]);
            if (lines[index].HasNext) openCount++;
        }

        while (placementsMax > 0 && tree.Next() is { } queue)
        {
            var line = lines[queue.LineIndex];
            if (line.Gangs.Count > 0 && line.Gangs.TryGetValue(line.Position, out var gang))
            {
                if (PlaceGang(table, tree, line, gang, packing)) placementsMax -= gang.PodCount;
                else line.RefusedGangs.Add(line.Position);
                chooser = new(table, packing);
                MoveOn(line);
                continue;
            }

            if (openCount == 1 && line.Gangs.Count == 0 && !QueueTree.IsLimited(queue))
            {
                PlaceRest(tree, line, chooser, placementsMax);
                return;
            }

            var wanted = line.Pods[line.Position];
            // Check again: another queue may have used up a shared ancestor's limit.
            if (tree.LimitAgainst(queue, wanted.Requests) is null
                && chooser.Take(wanted) is var row and not BestFit.None)
            {
                tree.Take(queue, wanted.Requests);
                line.Placed.Add((line.Position, row, chooser.LastGpus));
                placementsMax--;
            }

            MoveOn(line);
        }

        void MoveOn(QueueLine line)
        {
            line.MoveOn();
            Offer(line);
            if (!line.HasNext) openCount--;
        }

        void Offer(QueueLine line)
        {
            while (line.HasNext && !CanStart(line, line.Pods[line.Position])) line.MoveOn();
            tree.Offer(line.Queue, line.HasNext ? line.Pods[line.Position].Requests : default);
        }

        bool CanStart(QueueLine line, PodClass wanted) =>
            !wanted.IsHopeless(table) && tree.LimitAgainst(line.Queue, wanted.Requests) is null;
    }

    /// <summary>Places a queue's next gang, either entirely or not at all.</summary>
    private static bool PlaceGang(NodeTable table, QueueTree tree, QueueLine line, GangShape gang, NodePacking? packing)
    {
        var chooser = new RowChooser(table, packing);
        var before = table.RoomVersion;
        var isPlaced = gang.TryPlace(Take, UndoLast);
        // No capacity was freed overall, so unschedulable pods need not be retried.
        table.RoomVersion = before;
        return isPlaced;

        bool Take(int number)
        {
            var wanted = line.Pods[line.Position + number];
            if (tree.LimitAgainst(line.Queue, wanted.Requests) is null
                && chooser.Take(wanted) is var row and not BestFit.None)
            {
                tree.Take(line.Queue, wanted.Requests);
                line.Placed.Add((line.Position + number, row, chooser.LastGpus));
                return true;
            }

            // A pod of this class may still fit on its own, or in another domain.
            wanted.Hope();
            return false;
        }

        void UndoLast()
        {
            var (pod, row, gpus) = line.Placed[^1];
            line.Placed.RemoveAt(line.Placed.Count - 1);
            line.Pods[pod].Leave(table, row, gpus);
            tree.Give(line.Queue, line.Pods[pod].Requests);
            // The chooser's cached row may no longer be the best.
            chooser = new(table, packing);
        }
    }

    /// <summary>
    /// Places the pods of the last queue that has any. No limit or other queue can intervene, so the tree is updated
    /// once per run of identical pods.
    /// </summary>
    private static void PlaceRest(QueueTree tree, QueueLine line, RowChooser chooser, int placementsMax)
    {
        var alike = line.Pods[line.Position];
        var alikeCount = 0;
        for (; line.HasNext && placementsMax > 0; line.Position++)
        {
            var wanted = line.Pods[line.Position];
            if (!ReferenceEquals(wanted, alike))
            {
                tree.Take(line.Queue, alike.Requests, alikeCount);
                (alike, alikeCount) = (wanted, 0);
            }

            var row = chooser.Take(wanted);
            if (row == BestFit.None) continue;
            line.Placed.Add((line.Position, row, chooser.LastGpus));
            alikeCount++;
            placementsMax--;
        }

        tree.Take(line.Queue, alike.Requests, alikeCount);
    }
}
