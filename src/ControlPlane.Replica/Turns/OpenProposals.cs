using ControlPlane.Raft;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Turns;

/// <summary>A pending proposal from a local caller.</summary>
internal sealed class OpenProposal(
    ulong sequence, ReadOnlyMemory<byte> command, Action<ProposalOutcome> complete, long deadlineTick)
{
    public ulong Sequence { get; } = sequence;

    public ReadOnlyMemory<byte> Command { get; } = command;

    public Action<ProposalOutcome> Complete { get; } = complete;

    public long DeadlineTick { get; } = deadlineTick;

    /// <summary>True if the proposal may be in a log, so that it can no longer be reported as failed.</summary>
    public bool MayBeInLog { get; set; }

    /// <summary>The leader to which the proposal was submitted, or null while it is waiting.</summary>
    public ReplicaId? HandedTo { get; set; }

    /// <summary>True if the proposal is queued for the next iteration in which a leader is known.</summary>
    public bool IsQueued { get; set; }

    public long HandedAtTick { get; set; }
}

/// <summary>A member's pending proposals, in arrival order.</summary>
internal sealed class OpenProposals(MemberId self, ulong incarnation, TurnOptions options)
{
    private readonly Dictionary<ulong, OpenProposal> _open = [];
    private ulong _oldest = 1;
    private ulong _next = 1;

    public ulong Incarnation => incarnation;

    public int Count => _open.Count;

    /// <summary>The total size of the pending commands, in bytes.</summary>
    public long SizeBytes { get; private set; }

    /// <summary>The lowest pending sequence number. All lower ones are complete.</summary>
    public ulong Oldest
    {
        get
        {
            while (_oldest < _next && !_open.ContainsKey(_oldest)) _oldest++;
            return _oldest;
        }
    }

    public IEnumerable<OpenProposal> InOrder
    {
        get
        {
            for (var sequence = Oldest; sequence < _next; sequence++)
            {
                if (_open.TryGetValue(sequence, out var proposal)) yield return proposal;
            }
        }
    }

    public OpenProposal Add(ReadOnlyMemory<byte> command, Action<ProposalOutcome> complete, long nowTick)
    {
        var proposal = new OpenProposal(_next++, command, complete, nowTick + options.RequestTicks);
        _open.Add(proposal.Sequence, proposal);
        SizeBytes += command.Length;
        return proposal;
    }

    public OpenProposal? Find(ulong sequence) => _open.GetValueOrDefault(sequence);

    public bool IsOpen(OpenProposal proposal) => _open.ContainsKey(proposal.Sequence);

    public void Settle(OpenProposal proposal) => Remove(proposal.Sequence);

    /// <summary>
    /// Removes and returns a proposal. Returns null if it is already complete or has another origin or incarnation.
    /// </summary>
    public OpenProposal? Settle(RequestId id) =>
        id.Origin == self && id.Incarnation == incarnation ? Remove(id.Sequence) : null;

    /// <summary>Removes and returns the oldest proposal if it has timed out.</summary>
    public OpenProposal? SettleExpired(long nowTick)
    {
        // All proposals have the same timeout, so the oldest expires first.
        if (!_open.TryGetValue(Oldest, out var oldest) || oldest.DeadlineTick > nowTick) return null;
        return Remove(oldest.Sequence);
    }

    private OpenProposal? Remove(ulong sequence)
    {
        if (!_open.Remove(sequence, out var proposal)) return null;
        SizeBytes -= proposal.Command.Length;
        return proposal;
    }
}
