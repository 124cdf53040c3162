using ControlPlane.Api.Wire;

namespace ControlPlane.Controllers.Nodes;

/// <summary>Leads the beats that a server gets from agents to the node controller, while that runs here.</summary>
public sealed class BeatListener
{
    private volatile Heartbeats? _current;

    /// <returns>Null: the beat does not count, because this server does not lead or the cluster is small.</returns>
    public BeatAnswer? Hear(NodeBeat beat) => _current?.Hear(beat);

    /// <param name="heartbeats">Null: the term of leadership is over.</param>
    internal void LeadTo(Heartbeats? heartbeats) => _current = heartbeats;
}
