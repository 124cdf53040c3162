namespace ControlPlane.Raft.Steps;

/// <summary>
/// A request to read applied entries from the durable log, for a follower that lags. The driver responds with
/// <see cref="Input.Loaded"/>, also if it fails.
/// </summary>
public readonly record struct EntryLoad(ReplicaId Peer, LogIndex From, int Count);
