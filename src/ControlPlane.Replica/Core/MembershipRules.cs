using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Raft;
using ControlPlane.Raft.Membership;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>Pure functions that validate a membership change and compute the resulting configuration.</summary>
internal static class MembershipRules
{
    // Each learner receives the whole log from the leader without contributing to a quorum.
    private const int LearnersMax = 4;

    public static MembershipDecision Decide(
        Configuration present, MembershipRequest request, IFollowerStatus followers) => request switch
        {
            MembershipRequest.AddLearner(var name, var address) => Add(present, name ?? "", address, followers),
            MembershipRequest.Promote(var id) => With(present, id, member => Promote(present, member, followers)),
            MembershipRequest.Remove(var id) => With(present, id, member => Remove(present, member, followers)),
            MembershipRequest.UpdateAddress(var id, var address) =>
                With(present, id, member => Update(present, member, address)),
            _ => throw new ArgumentOutOfRangeException(nameof(request), request, null),
        };

    /// <summary>Chooses the target of a leadership transfer, or returns the reason why no member qualifies.</summary>
    public static MembershipDecision ChooseTransferee(
        Configuration present, ReplicaId? target, ReplicaId self, IFollowerStatus followers)
    {
        if (target is { } wanted)
        {
            if (Find(present, wanted) is not { } member) return NoSuchMember(wanted);
            if (!present.IsVoter(wanted))
            {
                return Reject(MembershipProblem.BadTransferee, $"{member.Label()} is a learner; promote it first");
            }

            if (wanted != self && !followers.IsReachable(wanted))
            {
                return Reject(MembershipProblem.BadTransferee, $"{member.Label()} cannot be reached");
            }

            return new MembershipDecision.Change(present, member);
        }

        var best = present.Voters.Where(voter => voter.Id != self && followers.IsReachable(voter.Id))
            .MaxBy(voter => followers.MatchOf(voter.Id));
        return best is null
            ? Reject(MembershipProblem.BadTransferee, "no other voter can be reached")
            : new MembershipDecision.Change(present, best);
    }

    /// <summary>
    /// Adds what the members have reported: disk IDs, missing names, and the highest version floor that all support
    /// and that is allowed. Returns an equal configuration if nothing is new.
    /// </summary>
    public static Configuration WithMemberMetadata(
        Configuration present, IReadOnlyDictionary<ReplicaId, PeerInfo> peerInfos, ReplicaCoreOptions options)
    {
        var next = Replace(present, member => peerInfos.TryGetValue(member.Id, out var peerInfo)
            ? member with
            {
                Name = member.Name.Length > 0 ? member.Name : FreeName(present, peerInfo.Name),
                DiskId = member.DiskId != 0 ? member.DiskId : peerInfo.DiskId,
            }
            : member);
        var floor = present.Members.Min(
            member => peerInfos.TryGetValue(member.Id, out var peerInfo) ? peerInfo.Level : 0);
        if (floor <= present.VersionFloor) return next;
        floor = Math.Min(floor, options.AllowedLevel());
        return floor > present.VersionFloor ? next with { VersionFloor = floor } : next;
    }

    public static Configuration WithAddresses(Configuration present, Func<Member, string> addressOf) =>
        Replace(present, member => member with { PeerAddress = addressOf(member) });

    public static Member? Find(Configuration configuration, ReplicaId id) =>
        configuration.Members.FirstOrDefault(member => member.Id == id);

    private static MembershipDecision Add(Configuration present, string name, string address, IFollowerStatus followers)
    {
        if (name.Length > 0 && present.Members.FirstOrDefault(member => member.Name == name) is { } existing)
        {
            return Reject(
                MembershipProblem.NameInUse,
                $"the name {name} belongs to member {existing.Id} at {existing.PeerAddress}; choose another, or " +
                "remove that one first");
        }

        if (TakenBy(present, address) is { } holder) return AddressInUse(address, holder);
        if (present.Learners.Length >= LearnersMax)
        {
            return Reject(
                MembershipProblem.TooManyLearners,
                $"there are {present.Learners.Length} learners already, the limit is {LearnersMax}; promote or " +
                "remove one first");
        }

        var added = new Member(NewId(present, name, address, followers.NextEntry), name, address);
        return new MembershipDecision.Change(present with { Learners = [.. present.Learners, added] }, added);
    }

    private static MembershipDecision Promote(Configuration present, Member member, IFollowerStatus followers)
    {
        if (present.IsVoter(member.Id))
        {
            return Reject(MembershipProblem.NotALearner, $"{member.Label()} is already a voter");
        }
        if (member.DiskId == 0 && followers.TracksDiskIds)
        {
            return Reject(MembershipProblem.LearnerNotReady, $"{member.Label()} has not started yet");
        }

        if (!followers.IsReachable(member.Id))
        {
            return Reject(MembershipProblem.LearnerNotReady, $"{member.Label()} cannot be reached");
        }

        if (!followers.HasCaughtUp(member.Id))
        {
            return Reject(
                MembershipProblem.LearnerNotReady,
                $"{member.Label()} is still catching up (match index {followers.MatchOf(member.Id)}); try "
                + "again when it has caught up");
        }

        var next = present with
        {
            Voters = [.. present.Voters.Append(member).OrderBy(voter => voter.Id)],
            Learners = present.Learners.RemoveAll(learner => learner.Id == member.Id),
        };
        return new MembershipDecision.Change(next, member);
    }

    private static MembershipDecision Remove(Configuration present, Member member, IFollowerStatus followers)
    {
        var next = present with
        {
            Voters = present.Voters.RemoveAll(voter => voter.Id == member.Id),
            Learners = present.Learners.RemoveAll(learner => learner.Id == member.Id),
            Removed = present.Removed.Add(member.Id),
        };
        if (next.Voters.Length == present.Voters.Length) return new MembershipDecision.Change(next, member);
        if (next.Voters.IsEmpty)
        {
            return Reject(
                MembershipProblem.WouldLoseQuorum,
                $"{member.Label()} is the last voter; add and promote another one first");
        }

        var reachable = next.Voters.Count(voter => followers.IsReachable(voter.Id));
        var needed = next.Voters.Length / 2 + 1;
        if (reachable >= needed) return new MembershipDecision.Change(next, member);
        var unreachable = string.Join(
            ", ", next.Voters.Where(voter => !followers.IsReachable(voter.Id)).Select(voter => voter.Label()));
        return Reject(MembershipProblem.WouldLoseQuorum,
            $"without {member.Label()} there would be {next.Voters.Length} voters, of which {needed} must respond " +
            $"and {reachable} do ({unreachable} cannot be reached); remove the failed members first");
    }

    private static MembershipDecision Update(Configuration present, Member member, string address)
    {
        if (TakenBy(present, address) is { } holder && holder.Id != member.Id) return AddressInUse(address, holder);
        var moved = member with { PeerAddress = address };
        return new MembershipDecision.Change(Replace(present, known => known.Id == member.Id ? moved : known), moved);
    }

    private static MembershipDecision With(Configuration present, ReplicaId id, Func<Member, MembershipDecision> decide)
    {
        if (present.Removed.Contains(id))
        {
            return Reject(
                MembershipProblem.NoSuchMember,
                $"member {id} was removed; a removed member cannot rejoin, add a new one");
        }

        return Find(present, id) is { } member ? decide(member) : NoSuchMember(id);
    }

    private static Configuration Replace(Configuration configuration, Func<Member, Member> replace)
    {
        // Reuse the arrays if nothing changed, so that the records compare equal.
        ImmutableArray<Member> Each(ImmutableArray<Member> members)
        {
            ImmutableArray<Member> replaced = [.. members.Select(replace)];
            return replaced.SequenceEqual(members) ? members : replaced;
        }

        return configuration with
        {
            Voters = Each(configuration.Voters),
            OutgoingVoters = Each(configuration.OutgoingVoters),
            Learners = Each(configuration.Learners),
        };
    }

    private static string FreeName(Configuration present, string name) =>
        present.Members.Any(member => member.Name == name) ? "" : name;

    private static Member? TakenBy(Configuration present, string address) =>
        present.Members.FirstOrDefault(member => member.PeerAddress == address);

    /// <summary>
    /// Generates a member ID. It depends on the log position, so that retries differ, and is never that of a removed
    /// member.
    /// </summary>
    private static ReplicaId NewId(
        Configuration present, string name, string address, (Term Term, LogIndex Index) place)
    {
        for (var attempt = 0; ; attempt++)
        {
            var hash = SHA256.HashData(
                Encoding.UTF8.GetBytes(
                    $"controlplane member\n{place.Term}\n{place.Index}\n{name}\n{address}\n{attempt}"));
            // 63 bits, so that the ID also fits a signed integer in other software. 0 means "no member".
            var id = new ReplicaId(Math.Max(1, BinaryPrimitives.ReadUInt64BigEndian(hash) >> 1));
            if (Find(present, id) is null && !present.Removed.Contains(id)) return id;
        }
    }

    private static string Label(this Member member) => member.Name.Length > 0 ? member.Name : $"member {member.Id}";

    private static MembershipDecision AddressInUse(string address, Member holder) =>
        Reject(MembershipProblem.AddressInUse, $"the peer address {address} belongs to {holder.Label()}; use another");

    private static MembershipDecision NoSuchMember(ReplicaId id) =>
        Reject(MembershipProblem.NoSuchMember, $"there is no member {id}; `controlplane member list` shows them");

    private static MembershipDecision Reject(MembershipProblem problem, string reason) =>
        new MembershipDecision.Reject(problem, reason);
}

/// <summary>The leader's view of its followers.</summary>
internal interface IFollowerStatus
{
    /// <summary>
    /// Returns true if the member sent a message within the last election timeout, and its log advances. Always true
    /// for the leader itself.
    /// </summary>
    bool IsReachable(ReplicaId member);

    /// <summary>
    /// Returns true if the member's log contains everything that was committed one election timeout ago.
    /// </summary>
    bool HasCaughtUp(ReplicaId member);

    LogIndex MatchOf(ReplicaId member);

    /// <summary>The term and index of the next entry.</summary>
    (Term Term, LogIndex Index) NextEntry { get; }

    /// <summary>False if members have no disk IDs, as in the simulator.</summary>
    bool TracksDiskIds { get; }
}

internal closed record MembershipDecision
{
    /// <param name="Subject">The affected member, as it is after the change.</param>
    public sealed record Change(Configuration Next, Member Subject) : MembershipDecision;

    public sealed record Reject(MembershipProblem Problem, string Reason) : MembershipDecision;
}
