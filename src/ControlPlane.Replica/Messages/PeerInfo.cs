namespace ControlPlane.Replica.Messages;

/// <summary>The information that a member sends about itself when it connects to a peer.</summary>
/// <param name="Name">The member name.</param>
/// <param name="DiskId">The random ID of its data directory, or 0 if it has none.</param>
/// <param name="Level">The highest <see cref="VersionLevel"/> that its binary supports.</param>
internal sealed record PeerInfo(string Name, ulong DiskId, int Level);
