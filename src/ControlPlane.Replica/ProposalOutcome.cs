using ControlPlane.Store.Commands;

namespace ControlPlane.Replica;

/// <summary>The outcome of a proposal.</summary>
public closed record ProposalOutcome
{
    /// <summary>The proposal is committed and applied, and produced <paramref name="Result"/>.</summary>
    public sealed record Committed(Result Result) : ProposalOutcome;

    /// <summary>
    /// The proposal was not appended, because there is no leader or the leader changed. Safe to retry.
    /// </summary>
    public sealed record NotLeader(MemberId? Leader) : ProposalOutcome;

    /// <summary>
    /// The proposal was rejected before it was appended (too large, or too much in flight). <paramref name="Reason"/>
    /// states the remedy.
    /// </summary>
    public sealed record Rejected(string Reason) : ProposalOutcome;

    /// <summary>The proposal was tied to a term that has ended, and will never be committed.</summary>
    public sealed record Fenced : ProposalOutcome;

    /// <summary>
    /// The proposal may or may not be committed, because leadership was lost or it timed out after being appended. Read
    /// before retrying.
    /// </summary>
    public sealed record Unknown(string Reason) : ProposalOutcome;
}
