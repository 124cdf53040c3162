namespace ControlPlane.Replica.Peers;

/// <summary>
/// Decides whether a peer's host acknowledges packets, which its kernel does even while the process is paused
/// (ADR 196). It counts ticks with data in flight, so a pause of this process does not make the host look silent.
/// </summary>
/// <param name="silentTicks">The ticks without an acknowledgment after which the host counts as silent.</param>
internal sealed class AcknowledgmentMonitor(int silentTicks)
{
    // Linux acknowledges at most two window probes a second, so a live host can leave one unacknowledged.
    private const int ProbesMax = 1;

    private long _acknowledgedBytes;
    private int _unacknowledgedTicks;

    public bool IsAcknowledging => _acknowledgedBytes > 0 && _unacknowledgedTicks < silentTicks;

    /// <param name="info">The state of the connection, or null if there is none.</param>
    public void Tick(TcpInfo? info)
    {
        var now = info.GetValueOrDefault();
        var isInFlight = now.UnacknowledgedSegments > 0 || now.Probes > ProbesMax;
        var isStuck = isInFlight && now.AcknowledgedBytes == _acknowledgedBytes;
        _unacknowledgedTicks = isStuck ? _unacknowledgedTicks + 1 : 0;
        _acknowledgedBytes = now.AcknowledgedBytes;
    }
}
