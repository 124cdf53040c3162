using System.Net;

namespace ControlPlane.Images.Registries;

internal enum RegistryFailure
{
    /// <summary>The registry returned a permanent error. Other credentials may help.</summary>
    Rejected,

    /// <summary>DNS resolution, the connection or the TLS handshake failed.</summary>
    Unreachable,

    /// <summary>A timeout, a broken connection, 408, 429 or 5xx. Worth retrying immediately.</summary>
    Transient,
}

/// <summary>An image cannot be pulled from a registry.</summary>
internal sealed class RegistryException(
    string message, RegistryFailure failure = RegistryFailure.Rejected, Exception? inner = null)
    : Exception(message, inner)
{
    public RegistryFailure Failure => failure;

    /// <summary>The status code, if the registry responded.</summary>
    public HttpStatusCode? Status { get; init; }

    /// <summary>The response's <c>Retry-After</c>, if any.</summary>
    public TimeSpan? RetryAfter { get; init; }
}
