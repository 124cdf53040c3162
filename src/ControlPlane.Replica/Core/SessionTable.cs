using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>
/// The applied requests of each origin, for deduplication. Part of the replicated state: changed only by applied
/// entries, and included in snapshots.
/// </summary>
internal sealed class SessionTable
{
    private readonly SortedDictionary<ulong, Session> _sessions = [];

    public IEnumerable<SessionRecord> Sessions =>
        _sessions.Select(
            pair => new SessionRecord(
                new MemberId(pair.Key), pair.Value.Incarnation, pair.Value.Applied.Floor, pair.Value.Applied.Numbers));

    public static SessionTable Restore(IEnumerable<SessionRecord> sessions)
    {
        var table = new SessionTable();
        foreach (var (origin, incarnation, oldestOpen, applied) in sessions)
        {
            table._sessions[origin.Value] = new Session(incarnation, new SequenceWindow(oldestOpen, applied));
        }

        return table;
    }

    public SessionTable Copy()
    {
        var copy = new SessionTable();
        foreach (var (origin, session) in _sessions)
        {
            copy._sessions.Add(origin, session with { Applied = session.Applied.Copy() });
        }

        return copy;
    }

    /// <summary>Records a request. Returns true the first time, and false for every duplicate, however late.</summary>
    public bool TryAdd(RequestId id)
    {
        if (!_sessions.TryGetValue(id.Origin.Value, out var session) || session.Incarnation < id.Incarnation)
        {
            session = new Session(id.Incarnation, new SequenceWindow(id.OldestOpen, []));
            _sessions[id.Origin.Value] = session;
        }

        // Drop requests from an earlier incarnation. They have no caller left, and it is no longer known whether they
        // were applied.
        if (id.Incarnation < session.Incarnation) return false;
        session.Applied.RaiseFloor(id.OldestOpen);
        return session.Applied.TryAdd(id.Sequence);
    }

    private sealed record Session(ulong Incarnation, SequenceWindow Applied);
}

/// <summary>One origin's session as stored in a snapshot.</summary>
/// <param name="Applied">
/// The applied sequence numbers at or above <paramref name="OldestOpen"/>, ascending. Enumerated lazily, so the table
/// must not change meanwhile.
/// </param>
internal sealed record SessionRecord(MemberId Origin, ulong Incarnation, ulong OldestOpen, IEnumerable<ulong> Applied);
