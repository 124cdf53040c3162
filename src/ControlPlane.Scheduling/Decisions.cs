using ControlPlane.Scheduling.Preemption;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling;

/// <summary>What one pass has decided, in the order in which it must be written. The state assumes it.</summary>
/// <remarks>New and ended offers are in <see cref="ClusterState.Offers"/>.</remarks>
internal sealed record Decisions
{
    /// <summary>The pods to delete, because their gang has lost a member.</summary>
    public required List<ScheduledPod> Stopped { get; init; }

    /// <summary>The pods to bind.</summary>
    public List<ScheduledPod> Placed { get; init; } = [];

    /// <summary>The terminating pods whose grace period must be cut.</summary>
    public List<GraceCut> Overdue { get; init; } = [];

    /// <summary>The pods to nominate, and their victims.</summary>
    public List<PreemptionDecision> Preemptions { get; init; } = [];

    public List<TaskPreemption> TaskPreemptions { get; init; } = [];

    public SearchOutcome Search { get; init; }

    /// <summary>Whether another pass can decide more without any further change.</summary>
    public bool HasMore { get; init; }
}

/// <summary>Whether a pass has searched for victims.</summary>
internal enum SearchOutcome
{
    Unnecessary,

    /// <summary>A search is due, but the caller did not allow one.</summary>
    Postponed,
    Done,
}
