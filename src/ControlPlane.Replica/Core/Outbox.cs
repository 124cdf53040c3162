using ControlPlane.Raft.Messages;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>
/// Detects messages that a later message to the same peer in the same iteration supersedes. Dropping them is safe,
/// because Raft tolerates message loss. It saves a frame, an iteration and usually a response.
/// </summary>
internal static class Outbox
{
    // An iteration sends few messages per peer. A longer search would cost more than it saves.
    private const int LookAheadMax = 16;

    /// <summary>Sends the messages of one iteration, except for superseded ones.</summary>
    public static void Send(List<Message> messages, IReplicaIO io)
    {
        for (var i = 0; i < messages.Count; i++)
        {
            if (IsSuperseded(messages, i)) continue;
            if (messages[i] is InstallSnapshot install) io.SendSnapshot(install);
            else io.Send(new PeerMessage.Consensus(messages[i]));
        }
    }

    /// <param name="messages">The messages of one iteration, in order.</param>
    public static bool IsSuperseded(List<Message> messages, int index)
    {
        for (var later = index + 1; later < messages.Count && later <= index + LookAheadMax; later++)
        {
            if (Supersedes(messages[later], messages[index])) return true;
        }

        return false;
    }

    private static bool Supersedes(Message later, Message earlier)
    {
        if (later.To != earlier.To || later.Term != earlier.Term) return false;
        return (earlier, later) switch
        {
            // The empty append only carried the commit index, or probed the same index as the later one.
            (Append { Entries.Count: 0 } empty, Append append) =>
                append.PreviousIndex == empty.PreviousIndex && append.Commit >= empty.Commit,
            (AppendAccepted first, AppendAccepted second) => second.Match >= first.Match,
            (Heartbeat first, Heartbeat second) => second.Round >= first.Round && second.Commit >= first.Commit,
            (HeartbeatResponse first, HeartbeatResponse second) => second.Round >= first.Round,
            _ => false,
        };
    }
}
