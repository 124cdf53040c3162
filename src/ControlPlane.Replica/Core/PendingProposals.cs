using ControlPlane.Raft;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>A pending proposal from a local caller.</summary>
internal sealed class PendingProposal(
    ulong sequence, ReadOnlyMemory<byte> command, Action<ProposalOutcome> complete, long deadlineTick)
{
    public ulong Sequence { get; } = sequence;

    public ReadOnlyMemory<byte> Command { get; } = command;

    public Action<ProposalOutcome> Complete { get; } = complete;

    public long DeadlineTick { get; } = deadlineTick;

    /// <summary>The only term in which this member may append the proposal, or null if any leader may.</summary>
    public Term? Term { get; init; }

    /// <summary>True if the proposal may be in a log, so that it can no longer be reported as failed.</summary>
    public bool MayBeInLog { get; set; }

    /// <summary>The leader to which the proposal was submitted, or null while it is waiting.</summary>
    public ReplicaId? SubmittedTo { get; set; }

    /// <summary>True if the proposal is queued for the next iteration in which a leader is known.</summary>
    public bool IsQueued { get; set; }

    public long SubmittedAtTick { get; set; }
}

/// <summary>A member's pending proposals, in arrival order.</summary>
internal sealed class PendingProposals(MemberId self, ulong incarnation, ReplicaCoreOptions options)
{
    private readonly Dictionary<ulong, PendingProposal> _pending = [];
    private ulong _oldest = 1;
    private ulong _next = 1;

    public ulong Incarnation => incarnation;

    public int Count => _pending.Count;

    /// <summary>The total size of the pending commands, in bytes.</summary>
    public long SizeBytes { get; private set; }

    /// <summary>The lowest pending sequence number. All lower ones are complete.</summary>
    public ulong Oldest
    {
        get
        {
            while (_oldest < _next && !_pending.ContainsKey(_oldest)) _oldest++;
            return _oldest;
        }
    }

    public IEnumerable<PendingProposal> InOrder
    {
        get
        {
            for (var sequence = Oldest; sequence < _next; sequence++)
            {
                if (_pending.TryGetValue(sequence, out var proposal)) yield return proposal;
            }
        }
    }

    /// <summary>Returns why a command of this size cannot be added, or null if it can.</summary>
    public string? FindExceededLimit(int sizeBytes)
    {
        if (sizeBytes > options.CommandSizeBytesMax)
        {
            return $"the command has {sizeBytes} bytes; the limit is {options.CommandSizeBytesMax}";
        }

        if (Count >= options.PendingProposalsMax) return $"{Count} writes are waiting to be committed; retry later";
        return SizeBytes + sizeBytes > options.PendingProposalBytesMax
            ? $"{SizeBytes} bytes of writes are waiting to be committed; retry later"
            : null;
    }

    public PendingProposal Add(ReadOnlyMemory<byte> command, Action<ProposalOutcome> complete, long nowTick, Term? term)
    {
        var proposal = new PendingProposal(_next++, command, complete, nowTick + options.RequestTicks) { Term = term };
        _pending.Add(proposal.Sequence, proposal);
        SizeBytes += command.Length;
        return proposal;
    }

    public PendingProposal? Find(ulong sequence) => _pending.GetValueOrDefault(sequence);

    public bool IsPending(PendingProposal proposal) => _pending.ContainsKey(proposal.Sequence);

    public void Remove(PendingProposal proposal) => Remove(proposal.Sequence);

    /// <summary>
    /// Removes and returns a proposal. Returns null if it is already complete or has another origin or incarnation.
    /// </summary>
    public PendingProposal? Remove(RequestId id) =>
        id.Origin == self && id.Incarnation == incarnation ? Remove(id.Sequence) : null;

    /// <summary>Removes and returns the oldest proposal if it has timed out.</summary>
    public PendingProposal? RemoveExpired(long nowTick)
    {
        // All proposals have the same timeout, so the oldest expires first.
        if (!_pending.TryGetValue(Oldest, out var oldest) || oldest.DeadlineTick > nowTick) return null;
        return Remove(oldest.Sequence);
    }

    private PendingProposal? Remove(ulong sequence)
    {
        if (!_pending.Remove(sequence, out var proposal)) return null;
        SizeBytes -= proposal.Command.Length;
        return proposal;
    }
}
