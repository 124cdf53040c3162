namespace ControlPlane.Replica.Peers;

/// <summary>Thrown when a peer rejects the handshake.</summary>
internal sealed class RefusedException(ConnectionRefusal refusal, string message) : IOException(message)
{
    public ConnectionRefusal Refusal { get; } = refusal;

    /// <summary>True if the rejection is permanent, so that retrying cannot succeed.</summary>
    public bool IsFinal =>
        Refusal is ConnectionRefusal.Removed or ConnectionRefusal.DataGone or ConnectionRefusal.ProgramTooOld;
}
