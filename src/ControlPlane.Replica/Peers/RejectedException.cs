namespace ControlPlane.Replica.Peers;

/// <summary>Thrown when a peer rejects the handshake.</summary>
internal sealed class RejectedException(ConnectionRejection rejection, string message) : IOException(message)
{
    public ConnectionRejection Rejection { get; } = rejection;

    /// <summary>True if the rejection is permanent, so that retrying cannot succeed.</summary>
    public bool IsFinal =>
        Rejection is ConnectionRejection.Removed or ConnectionRejection.DataLost or ConnectionRejection.BinaryTooOld;
}
