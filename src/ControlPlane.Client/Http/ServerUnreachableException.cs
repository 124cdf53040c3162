namespace ControlPlane.Client.Http;

/// <summary>
/// No server responded, or the connection was lost. A write may have been applied unless <see cref="WasSent"/> is
/// false.
/// </summary>
public sealed class ServerUnreachableException(
    string message, bool wasSent, Exception? inner = null) : IOException(message, inner)
{
    /// <summary>Whether a server may have received the request.</summary>
    public bool WasSent => wasSent;
}
