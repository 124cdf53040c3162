using ControlPlane.Replica.Peers;

namespace ControlPlane.Simulation.Worlds;

/// <summary>A snapshot in transit: its fingerprint and its bytes.</summary>
internal sealed record SnapshotFile(SnapshotFingerprint Label, byte[] Bytes);
