using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;

namespace ControlPlane.Placement.Rounds;

/// <summary>One queue's pending pods in a scheduling round.</summary>
/// <param name="Queue">A queue of the round's tree.</param>
/// <param name="Pods">The pods, in scheduling order.</param>
public sealed record QueueBacklog(QueueNode Queue, ImmutableArray<PodClass> Pods)
{
    /// <summary>The gangs, keyed by the index of their first pod. A gang's pods are contiguous.</summary>
    public IReadOnlyDictionary<int, GangShape> Gangs { get; init; } = ImmutableDictionary<int, GangShape>.Empty;

    /// <summary>
    /// Called with the index, row and GPUs of each placed pod that is not in a gang. It may allocate more on that row.
    /// </summary>
    public Action<int, int, GpuSet>? OnPlaced { get; init; }

    /// <summary>Output: the gangs that were tried and did not fit, by the index of their first pod.</summary>
    public List<int> RejectedGangs { get; } = [];

    /// <summary>Output: the index, row and GPUs of each placed pod.</summary>
    public List<(int Pod, int Row, GpuSet Gpus)> Placed { get; } = [];

    /// <summary>The index of the next pod to schedule.</summary>
    internal int Position { get; set; }

    /// <summary>The last class that was found to fit in this round, or null.</summary>
    internal PodClass? Fitting { get; set; }

    internal bool HasNext => Position < Pods.Length;

    /// <summary>Returns the requests of the next pod, or the total of its gang.</summary>
    internal ImmutableArray<ResourceAmount> NextRequests() =>
        Gangs.Count > 0 && Gangs.TryGetValue(Position, out var gang)
            ? PodClass.TotalOf(Pods.Slice(Position, gang.PodCount)) : Pods[Position].Requests;

    /// <summary>Advances past the next pod, or past its whole gang.</summary>
    internal void Advance() => Position += Gangs.Count == 0 ? 1 : Gangs.GetValueOrDefault(Position)?.PodCount ?? 1;

    internal void Reset(int index)
    {
        Queue.LineIndex = index;
        Position = 0;
        Fitting = null;
        Placed.Clear();
        RejectedGangs.Clear();
    }
}
