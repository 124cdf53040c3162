namespace ControlPlane.Raft;

/// <summary>The state that a member must persist before responding to messages.</summary>
/// <param name="Term">The latest term it has seen.</param>
/// <param name="Vote">The candidate it voted for in that term, or null.</param>
public readonly record struct HardState(Term Term, ReplicaId? Vote)
{
    public static readonly HardState Initial = new(Term.Zero, null);
}
