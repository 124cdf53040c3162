using System.Collections.Immutable;

namespace ControlPlane.Raft.Membership;

internal enum VoteResult
{
    Pending,
    Won,
    Lost,
}

/// <summary>Quorum calculations. A joint configuration requires a majority of both voter sets.</summary>
internal static class Quorum
{
    /// <summary>Returns the greatest value that a quorum has reached.</summary>
    public static ulong Reached(Configuration configuration, Func<ReplicaId, ulong> valueOf)
    {
        var reached = Reached(configuration.Voters, valueOf);
        return configuration.OutgoingVoters.IsEmpty
            ? reached
            : Math.Min(reached, Reached(configuration.OutgoingVoters, valueOf));
    }

    /// <summary>Tallies a vote. A null vote means that the voter has not responded.</summary>
    public static VoteResult Tally(Configuration configuration, Func<ReplicaId, bool?> voteOf)
    {
        var verdict = Tally(configuration.Voters, voteOf);
        if (configuration.OutgoingVoters.IsEmpty) return verdict;
        var outgoing = Tally(configuration.OutgoingVoters, voteOf);
        if (verdict == VoteResult.Lost || outgoing == VoteResult.Lost) return VoteResult.Lost;
        return verdict == VoteResult.Won && outgoing == VoteResult.Won ? VoteResult.Won : VoteResult.Pending;
    }

    private static ulong Reached(ImmutableArray<Member> voters, Func<ReplicaId, ulong> valueOf)
    {
        // Include voters that have not responded: the median of only the responses could commit on a minority.
        var values = new ulong[voters.Length];
        for (var i = 0; i < values.Length; i++) values[i] = valueOf(voters[i].Id);
        Array.Sort(values);
        var majorityCount = values.Length / 2 + 1;
        return values[values.Length - majorityCount];
    }

    private static VoteResult Tally(ImmutableArray<Member> voters, Func<ReplicaId, bool?> voteOf)
    {
        var majorityCount = voters.Length / 2 + 1;
        var granted = 0;
        var rejected = 0;
        foreach (var voter in voters)
        {
            var vote = voteOf(voter.Id);
            if (vote == true) granted++;
            if (vote == false) rejected++;
        }

        if (granted >= majorityCount) return VoteResult.Won;
        return rejected > voters.Length - majorityCount ? VoteResult.Lost : VoteResult.Pending;
    }
}
