using ControlPlane.Raft.Membership;

namespace ControlPlane.Raft.Entries;

/// <summary>
/// The metadata of a snapshot of the state after <paramref name="Index"/>. The driver stores the state itself; the Raft
/// core never sees it.
/// </summary>
/// <param name="Index">The last included index, or 0 for the empty initial state.</param>
/// <param name="Term">The last included term.</param>
/// <param name="Configuration">
/// The configuration at <paramref name="Index"/>. A member that restores the snapshot needs it to find its peers.
/// </param>
public sealed record SnapshotMetadata(LogIndex Index, Term Term, Configuration Configuration);
