using ControlPlane.Store.Commands;

namespace ControlPlane.Replica.Turns;

/// <summary>Runs the leader tasks and tracks which of them have a pending proposal.</summary>
internal sealed class LeaderDuties(IEnumerable<ILeaderDuty> duties)
{
    private readonly List<Post> _posts = [.. duties.Select(duty => new Post(duty))];

    /// <summary>Advances every task by one tick.</summary>
    /// <param name="propose">Proposes a command, and must invoke the callback once when it has any outcome.</param>
    public void Tick(bool isLeading, ReplicaState state, Action<Command, Action> propose)
    {
        foreach (var post in _posts)
        {
            if (post.Duty.Tick(isLeading, post.IsWaiting, state) is not { } due) continue;
            Invariant.That(isLeading && !post.IsWaiting);
            post.IsWaiting = true;
            propose(due, () => post.IsWaiting = false);
        }
    }

    private sealed class Post(ILeaderDuty duty)
    {
        public ILeaderDuty Duty { get; } = duty;

        public bool IsWaiting { get; set; }
    }
}
