using System.Collections.Immutable;
using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Raft.Messages;
using ControlPlane.Replica.Core;
using ControlPlane.Simulation.Clusters;
using ControlPlane.Simulation.Worlds;

namespace ControlPlane.Simulation.Checking;

/// <summary>
/// Checks log matching, that committed entries are durable on a quorum and never change, that acknowledged entries are
/// durable, and that only committed entries are applied.
/// </summary>
internal sealed class LogChecker(SimulatedCluster cluster)
{
    private readonly Dictionary<(LogIndex, Term), (Term PreviousTerm, ulong Print)> _entries = [];
    private readonly List<Term> _committed = [Term.Zero];

    // In ascending index order. Null is the initial configuration.
    private readonly List<(LogIndex Index, Configuration? Group)> _configurations = [(LogIndex.Zero, null)];

    public int CommittedCount => _committed.Count - 1;

    public void AfterIteration(SimulatedMember member, SimulatedProcess process)
    {
        var node = process.Core.Node;
        Guarantee.That(node.Snapshot.Index <= node.Applied, member, static m => $"{m.Name}: snapshot ≤ applied");
        Guarantee.That(node.Applied <= node.Commit, member, static m => $"{m.Name}: applied ≤ commit");
        Guarantee.That(node.Commit <= node.LastIndex, member, static m => $"{m.Name}: commit ≤ last");
        Guarantee.That(node.Durable <= node.LastIndex, member, static m => $"{m.Name}: durable ≤ last");
        Guarantee.That(node.Applied <= node.Durable, member, static m => $"{m.Name}: applied ≤ durable");
        Guarantee.That(
            node.CompactedTo <= node.Snapshot.Index, member,
            static m => $"{m.Name}: only entries in a snapshot may be compacted");
        Guarantee.That(
            node.ConfigurationIndex <= node.CompactedTo
                || node.Log.Find(node.ConfigurationIndex)?.Kind == EntryKind.Configuration,
            member, static m => $"{m.Name}: the active configuration must be in its log");
        if (node.Commit == process.CheckedCommit)
        {
            process.CheckedConfiguration = node.Configuration;
            return;
        }

        // Entries of earlier terms are committed only indirectly, by later entries (Raft §5.4.2, figure 8).
        Guarantee.That(
            node.Role != Role.Leader || process.CheckedTerm != node.Term || node.TermAt(node.Commit) == node.Term,
            member, static m => $"{m.Name} commits an entry of an earlier term by counting replicas");
        Guarantee.That(
            node.Commit > process.CheckedCommit, member, static m => $"{m.Name}: the commit index went back");
        var from = process.CheckedCommit > node.CompactedTo ? process.CheckedCommit : node.CompactedTo;
        for (var index = from.Next; index <= node.Commit; index = index.Next)
        {
            var term = node.TermAt(index)!.Value;
            while (_committed.Count <= (int)index.Value) _committed.Add(Term.Zero);
            if (_committed[(int)index.Value] == Term.Zero) _committed[(int)index.Value] = term;
            if (index > _configurations[^1].Index && node.Log.Find(index)?.Configuration is { } changed)
            {
                _configurations.Add((index, changed));
            }

            if (node.Role == Role.Leader) CheckMajority(process, index, term);
            Guarantee.That(
                _committed[(int)index.Value] == term,
                $"committed entries never change: {member.Name} commits {term}/{index}, it was " +
                $"{_committed[(int)index.Value]}/{index}");
        }

        process.CheckedCommit = node.Commit;
        process.CheckedConfiguration = node.Configuration;
        var expected = _configurations.FindLast(known => known.Index <= node.Commit).Group;
        Guarantee.That(
            expected is null || IsEqual(expected, node.CommittedConfiguration), member,
            static m => $"{m.Name} has a configuration other than the committed one");
    }

    /// <summary>
    /// Checks log matching for written entries (Raft §5.3), and that the entries they replace were not committed.
    /// </summary>
    public void Written(SimulatedMember member, LogWrite write)
    {
        Term? previous = null;
        foreach (var entry in write.Entries)
        {
            if (_entries.TryGetValue((entry.Index, entry.Term), out var known))
            {
                Guarantee.That(
                    known.Print == FingerprintOf(entry), entry, static e => $"logs match: two entries are called {e}");
                Guarantee.That(
                    previous is null || known.PreviousTerm == Term.Zero || known.PreviousTerm == previous, entry,
                    static e => $"logs match: {e} follows two different entries");
            }
            else
            {
                _entries.Add((entry.Index, entry.Term), (previous ?? Term.Zero, FingerprintOf(entry)));
            }

            previous = entry.Term;
        }

        if (write.Install is not null || write.Entries.Count == 0) return;
        RequireKept(member, write.Entries);
    }

    /// <summary>
    /// Checks that an outgoing acknowledgment covers only durable entries that match the leader's (Raft §5.3).
    /// </summary>
    public void Accepted(SimulatedMember member, SimulatedProcess process, AppendAccepted accepted)
    {
        // A response to an earlier leader waited for the disk while a later leader replaced entries. That is equivalent
        // to a delayed message, and can no longer be checked against the log.
        if (accepted.Term < process.ReplacedInTerm) return;
        if (process.Core.Node.TermAt(accepted.Match) is not { } term || accepted.Match <= process.Core.Node.CompactedTo)
        {
            return;
        }

        Guarantee.That(
            member.Durable.Holds(accepted.Match, term), (member, term, accepted),
            static it => $"{it.member.Name} acknowledges {it.term}/{it.accepted.Match} before it is on its disk");
        // A leader's log is append-only, so it can be checked now if that leader is still in the term.
        if (cluster.Find(accepted.To)?.Running?.Core.Node is not { Role: Role.Leader } leader
            || leader.Term != accepted.Term || accepted.Match < leader.CompactedTo)
        {
            return;
        }

        Guarantee.That(
            leader.TermAt(accepted.Match) == term, (member, term, accepted),
            static it =>
                $"{it.member.Name} acknowledges {it.term}/{it.accepted.Match}, which its leader does not have");
    }

    /// <summary>Checks that a leader has every previously committed entry (leader completeness, Raft §5.4).</summary>
    public void RequireComplete(SimulatedMember member, RaftNode node)
    {
        for (var index = node.CompactedTo.Next; index.Value < (ulong)_committed.Count; index = index.Next)
        {
            var term = _committed[(int)index.Value];
            Guarantee.That(
                term == Term.Zero || node.TermAt(index) == term,
                $"leaders are complete: {member.Name} leads term {node.Term} without {term}/{index}");
        }
    }

    /// <summary>Returns true if the entry with this index and term is committed.</summary>
    public bool IsCommitted(LogIndex index, Term term) =>
        index.Value < (ulong)_committed.Count && _committed[(int)index.Value] == term;

    private static bool IsEqual(Configuration left, Configuration right) =>
        ReferenceEquals(left, right)
            || (
                left.Voters.SequenceEqual(right.Voters) && left.OutgoingVoters.SequenceEqual(right.OutgoingVoters)
                    && left.Learners.SequenceEqual(right.Learners));

    private void RequireKept(SimulatedMember member, IReadOnlyList<Entry> entries)
    {
        var first = entries[0].Index;
        for (var index = first; index <= member.Durable.Last; index = index.Next)
        {
            if (member.Durable.TermAt(index) is not { } term || !IsCommitted(index, term)) continue;
            var offset = (int)(index.Value - first.Value);
            Guarantee.That(
                offset < entries.Count && entries[offset].Term == term,
                $"committed entries stay: {member.Name} truncates at {first}, and with it {term}/{index}");
        }
    }

    private void CheckMajority(SimulatedProcess process, LogIndex index, Term term)
    {
        // The iteration may have committed the entry before it changed the configuration.
        var configuration = process.Core.Node.Configuration;
        if (IsOnMajority(configuration, index, term) || IsOnMajority(process.CheckedConfiguration, index, term)) return;
        throw new GuaranteeViolationException(
            $"committed entries are on a majority of disks: {term}/{index} is on " +
            $"{configuration.Voters.Count(voter => Holds(voter, index, term))} of {configuration.Voters.Length}");
    }

    private bool IsOnMajority(Configuration configuration, LogIndex index, Term term) =>
        IsOnMajority(configuration.Voters, index, term)
            && (configuration.OutgoingVoters.IsEmpty || IsOnMajority(configuration.OutgoingVoters, index, term));

    private bool IsOnMajority(ImmutableArray<Member> voters, LogIndex index, Term term)
    {
        var holders = 0;
        foreach (var voter in voters)
        {
            if (Holds(voter, index, term)) holders++;
        }

        return holders * 2 > voters.Length;
    }

    private bool Holds(Member voter, LogIndex index, Term term) =>
        cluster.Find(voter.Id)?.Durable.Holds(index, term) == true;

    private static ulong FingerprintOf(Entry entry)
    {
        var print = default(Fingerprint);
        print.Add((ulong)entry.Kind);
        print.Add(entry.Data.Span);
        if (entry.Configuration is { } configuration)
        {
            foreach (var member in configuration.Voters) print.Add(member.Id.Value);
            foreach (var member in configuration.OutgoingVoters) print.Add(~member.Id.Value);
            foreach (var member in configuration.Learners) print.Add(member.Id.Value * 3);
        }

        return print.Value;
    }
}
