namespace ControlPlane.ApiServer.Discovery;

/// <summary>An encoded discovery document.</summary>
/// <param name="Tag">The ETag.</param>
internal sealed record DiscoveryPage(
    byte[] Bytes, string ContentType, string Tag, string? RedirectTo, bool IsImmutable);
