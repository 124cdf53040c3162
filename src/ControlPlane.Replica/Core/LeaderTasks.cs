using ControlPlane.Store.Commands;

namespace ControlPlane.Replica.Core;

/// <summary>Runs the leader tasks and tracks which of them have a pending proposal.</summary>
internal sealed class LeaderTasks(IEnumerable<ILeaderTask> tasks)
{
    private readonly List<TaskState> _entries = [.. tasks.Select(task => new TaskState(task))];

    /// <summary>Advances every task by one tick.</summary>
    /// <param name="propose">Proposes a command, and must invoke the callback once when it has any outcome.</param>
    public void Tick(bool isLeading, ReplicaState state, Action<Command, Action> propose)
    {
        foreach (var entry in _entries)
        {
            if (entry.LeaderTask.Tick(isLeading, entry.IsWaiting, state) is not { } due) continue;
            Invariant.That(isLeading && !entry.IsWaiting);
            entry.IsWaiting = true;
            propose(due, () => entry.IsWaiting = false);
        }
    }

    private sealed class TaskState(ILeaderTask task)
    {
        public ILeaderTask LeaderTask { get; } = task;

        public bool IsWaiting { get; set; }
    }
}
