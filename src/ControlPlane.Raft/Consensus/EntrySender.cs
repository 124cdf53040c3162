using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Messages;
using ControlPlane.Raft.Replication;
using ControlPlane.Raft.Steps;

namespace ControlPlane.Raft.Consensus;

/// <summary>
/// Replicates the leader's log to its followers. Sends a snapshot if the entries that a follower needs are compacted.
/// </summary>
internal sealed class EntrySender(RaftNode node)
{
    /// <summary>Sends the follower's unsent entries until its in-flight window is full.</summary>
    public void SendEntries(Progress peer, Effects effects)
    {
        while (TrySend(peer, sendIfEmpty: false, effects) && peer.State == ProgressState.Replicate)
        {
        }
    }

    /// <summary>
    /// Sends the commit index to a follower that has been sent every entry. Other followers get it with their next
    /// append.
    /// </summary>
    public void SendCommit(Progress peer, Effects effects)
    {
        if (peer.State != ProgressState.Replicate || peer.Next <= node.Log.LastIndex || peer.SentCommit >= node.Commit)
        {
            return;
        }

        TrySend(peer, sendIfEmpty: true, effects);
    }

    /// <summary>
    /// Sends loaded entries if the follower still needs them. They are committed, so a load of an earlier term is
    /// valid too. If they are unreadable, sends a snapshot once the driver has taken one that covers the first.
    /// </summary>
    public void SendLoaded(Progress peer, Input.Loaded loaded, Effects effects)
    {
        peer.EndLoad(hasFailed: loaded.Entries.Count == 0);
        if (peer.MaySend && peer.Next == loaded.Load.From)
        {
            if (loaded.Entries.Count > 0) TrySend(peer, sendIfEmpty: false, effects, loaded.Entries);
            else if (node.Snapshot.Index >= peer.Next) SendSnapshot(peer, effects);
        }

        SendEntries(peer, effects);
    }

    /// <summary>Sends one append, or starts a snapshot if the follower's next entry is compacted.</summary>
    /// <param name="sendIfEmpty">
    /// True to send an append even without entries, as a probe or to carry the commit index.
    /// </param>
    /// <returns>True if an append was sent.</returns>
    public bool TrySend(Progress peer, bool sendIfEmpty, Effects effects, IReadOnlyList<Entry>? loaded = null)
    {
        if (!peer.MaySend) return false;
        var previous = new LogIndex(peer.Next.Value - 1);
        if (node.Log.TermAt(previous) is not { } previousTerm)
        {
            SendSnapshot(peer, effects);
            return false;
        }

        // While the follower's match index is unknown, unsent entries serve as the probe.
        var entries = loaded ?? SliceOrLoad(peer, effects);
        if (entries.Count == 0 && !sendIfEmpty) return false;
        effects.Messages.Add(new Append(node.Self, peer.Peer, node.Term, previous, previousTerm, entries, node.Commit));
        peer.SentCommit = node.Commit;
        peer.OnSent(
            new LogIndex(previous.Value + (ulong)entries.Count), entries.Count, entries.Sum(entry => entry.SizeBytes));
        return true;
    }

    /// <summary>
    /// Sends an empty append, even if the window is full, to find where the follower's log matches. The response
    /// reveals lost messages, and is sent only after the follower's fsync.
    /// </summary>
    public void Probe(Progress peer, Effects effects)
    {
        if (peer.State == ProgressState.Snapshot) return;
        var previous = new LogIndex(peer.Next.Value - 1);
        if (node.Log.TermAt(previous) is { } previousTerm)
        {
            effects.Messages.Add(new Append(node.Self, peer.Peer, node.Term, previous, previousTerm, [], node.Commit));
            peer.SentCommit = node.Commit;
        }
        else
        {
            SendSnapshot(peer, effects);
        }
    }

    // Returns no entries if they are evicted. They are loaded once a probe has found where the logs match.
    private IReadOnlyList<Entry> SliceOrLoad(Progress peer, Effects effects)
    {
        var sizeBytesMax = node.Options.AppendSizeBytesMax;
        if (peer.Next > node.Log.EvictedTo) return node.Log.Slice(peer.Next, node.Log.LastIndex, sizeBytesMax);
        if (peer.State == ProgressState.Replicate && peer.TryBeginLoad())
        {
            // Include cached entries. They may be evicted during the load, and the follower would never reach them.
            var count = node.Log.CountWithin(peer.Next, node.Applied, sizeBytesMax);
            effects.Loads.Add(new EntryLoad(peer.Peer, peer.Next, count));
        }

        return [];
    }

    private void SendSnapshot(Progress peer, Effects effects)
    {
        // A snapshot for an inactive member would only fill the socket buffer.
        if (!peer.IsRecentlyActive) return;
        Invariant.That(node.Snapshot.Index >= node.Log.Base);
        peer.BeginSnapshot(node.Snapshot.Index);
        effects.Messages.Add(new InstallSnapshot(node.Self, peer.Peer, node.Term, node.Snapshot));
    }
}
