using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Packing;
using ControlPlane.Scheduler.Queues;

namespace ControlPlane.Scheduler.Rounds;

/// <summary>One scheduling round over several queues. The order between queues is exactly that of the tree; within a
/// queue, a pod that finds no room is overtaken by those behind it.</summary>
public static class Round
{
    /// <summary>Chooses rows, and takes the requests from the table and the tree.</summary>
    /// <param name="lines">One for each queue with waiting pods. They can be used again in the next round.</param>
    /// <param name="placementsMax">Ends the round after so many placements.</param>
    /// <param name="packing">Chooses among nodes by what it has learnt. Null: best fit does.</param>
    public static void Place(NodeTable table, QueueTree tree, IReadOnlyList<QueueLine> lines, int placementsMax,
        NodePacking? packing = null)
    {
        table.TrimChanges();
        var chooser = new RowChooser(table, packing);
        if (lines is [{ Pods.IsEmpty: false, Gangs.Count: 0 } only] && !QueueTree.IsLimited(only.Queue))
        {
            // No share needs to be computed.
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
            // Another queue may have used up a limit above both.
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

    /// <summary>Places the gang that comes next in a line, or none of its pods.</summary>
    private static bool PlaceGang(NodeTable table, QueueTree tree, QueueLine line, GangShape gang, NodePacking? packing)
    {
        var chooser = new RowChooser(table, packing);
        var before = table.RoomVersion;
        var isPlaced = gang.TryPlace(Take, UndoLast);
        // There is no more room than before: no other pod needs to look again.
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

            // A pod of this class may fit alone, or in another domain.
            wanted.Hope();
            return false;
        }

        void UndoLast()
        {
            var (pod, row, gpus) = line.Placed[^1];
            line.Placed.RemoveAt(line.Placed.Count - 1);
            line.Pods[pod].Leave(table, row, gpus);
            tree.Give(line.Queue, line.Pods[pod].Requests);
            // The row that the chooser remembers may not be the best any more.
            chooser = new(table, packing);
        }
    }

    /// <summary>Places the pods of the last queue that has any. No limit and no other queue can come between them, so
    /// the tree hears of each run of like pods once.</summary>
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
