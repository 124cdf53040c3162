using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Messages;

namespace ControlPlane.Raft.Steps;

/// <summary>The work that the driver must do after a step, in this order: persist, send, apply, respond.</summary>
/// <remarks>
/// Several steps may append to one <see cref="Effects"/>, so that a batch shares one fsync. The driver starts the
/// write, may send and apply while it is in flight, clears the effects, and steps <see cref="Input.Persisted"/> once
/// the write is durable. Messages that depend on a write are added to <see cref="Messages"/> only then, so every listed
/// message can be sent immediately.
/// </remarks>
public sealed class Effects
{
    /// <summary>The sequence number of the write, or 0 if there is nothing to persist.</summary>
    public ulong WriteNumber { get; internal set; }

    /// <summary>The hard state to persist, or null if it is unchanged.</summary>
    public HardState? HardState { get; internal set; }

    /// <summary>
    /// The snapshot to install before appending <see cref="Entries"/>. It replaces both the state and the log.
    /// </summary>
    public SnapshotMetadata? Install { get; internal set; }

    /// <summary>
    /// The entries to append. If the first index already exists in the log, truncate the log there first.
    /// </summary>
    public List<Entry> Entries { get; } = [];

    /// <summary>The messages to send now.</summary>
    public List<Message> Messages { get; } = [];

    /// <summary>The entries to apply, in order. They are committed and locally durable.</summary>
    public List<Entry> Committed { get; } = [];

    public List<Response> Responses { get; } = [];

    public List<EntryLoad> Loads { get; } = [];

    public bool IsEmpty =>
        WriteNumber == 0 && Messages.Count == 0 && Committed.Count == 0 && Responses.Count == 0 && Loads.Count == 0;

    public void Clear()
    {
        WriteNumber = 0;
        HardState = null;
        Install = null;
        Entries.Clear();
        Messages.Clear();
        Committed.Clear();
        Responses.Clear();
        Loads.Clear();
    }
}
