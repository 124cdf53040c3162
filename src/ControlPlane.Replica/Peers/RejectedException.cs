namespace ControlPlane.Replica.Peers;

/// <summary>Thrown when a peer rejects the handshake.</summary>
internal sealed class RejectedException(string target, HelloResponse response)
    : IOException($"{target} rejected the connection: {response.Reason}")
{
    public HelloResponse Response { get; } = response;

    public ConnectionRejection Rejection => Response.Rejection;

    /// <summary>True if the rejection is permanent, so that retrying cannot succeed.</summary>
    public bool IsFinal =>
        Rejection is ConnectionRejection.Removed or ConnectionRejection.DataLost or ConnectionRejection.BinaryTooOld;
}
