namespace ControlPlane.Api.Wire;

/// <summary>The headers by which any user's client learns the current servers (ADR 207).</summary>
internal static class ServerListHeaders
{
    public const string Request = "ControlPlane-Want-Servers";

    /// <summary>Has comma-separated <c>HOST:PORT</c>, in order of preference.</summary>
    public const string Response = "ControlPlane-Servers";
}
