using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Queues;

namespace ControlPlane.Scheduler.Rounds;

/// <summary>The pods of one queue that wait in a round.</summary>
/// <param name="Queue">A queue of the round's tree.</param>
/// <param name="Pods">In the order in which they may choose.</param>
public sealed record QueueLine(QueueNode Queue, ImmutableArray<PodClass> Pods)
{
    /// <summary>Pods that start together or not at all, by the index of the first. They stand side by side.</summary>
    public IReadOnlyDictionary<int, GangShape> Gangs { get; init; } = ImmutableDictionary<int, GangShape>.Empty;

    /// <summary>Out: the gangs that were tried and did not find room for all, by the index of the first pod.</summary>
    public List<int> RefusedGangs { get; } = [];

    /// <summary>Out: the pods that got a node, by index, the row, and the GPUs that they have there.</summary>
    public List<(int Pod, int Row, GpuSet Gpus)> Placed { get; } = [];

    /// <summary>The pod that chooses next.</summary>
    internal int Position { get; set; }

    internal bool HasNext => Position < Pods.Length;

    /// <summary>Goes on behind the pod that chooses next, or behind its whole gang.</summary>
    internal void MoveOn() => Position += Gangs.Count == 0 ? 1 : Gangs.GetValueOrDefault(Position)?.PodCount ?? 1;

    internal void Begin(int index)
    {
        Queue.LineIndex = index;
        Position = 0;
        Placed.Clear();
        RefusedGangs.Clear();
    }
}
