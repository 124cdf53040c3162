using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Streams;

/// <summary>
/// The interval at which an agent asks for new servers and keys. It grows with the cluster, like the interval of Lease
/// renewals (ADR 10). Thread-safe.
/// </summary>
public sealed class PollInterval
{
    private const int SecondsMin = 10, SecondsMax = 60;

    private volatile int _seconds = SecondsMin;

    public TimeSpan Current => Saturating.Seconds(_seconds);

    internal void OnHeartbeatAck(BeatAnswer ack) =>
        _seconds = (int)Math.Clamp(ack.LeaseSeconds, SecondsMin, SecondsMax);
}
