using ControlPlane.Api.Wire;

namespace ControlPlane.Controllers.Nodes;

/// <summary>Forwards agent heartbeats to the node controller while it is running on this server.</summary>
public sealed class HeartbeatListener
{
    private volatile HeartbeatTracker? _current;

    /// <returns>
    /// Null if the heartbeat is ignored, because this server is not the leader or the cluster is small.
    /// </returns>
    public BeatAnswer? OnHeartbeat(NodeBeat heartbeat) => _current?.OnHeartbeat(heartbeat);

    /// <param name="heartbeats">The new term's tracker, or null when the leadership term ends.</param>
    internal void SetTarget(HeartbeatTracker? heartbeats) => _current = heartbeats;
}
