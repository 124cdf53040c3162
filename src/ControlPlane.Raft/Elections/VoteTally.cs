using ControlPlane.Raft.Membership;

namespace ControlPlane.Raft.Elections;

/// <summary>The votes received in one election or pre-vote.</summary>
internal sealed class VoteTally
{
    private readonly Dictionary<ReplicaId, bool> _votes = [];

    public void Record(ReplicaId voter, bool granted) => _votes.TryAdd(voter, granted);

    public VoteResult Count(Configuration configuration) =>
        Quorum.Tally(configuration, voter => _votes.TryGetValue(voter, out var granted) ? granted : null);
}
