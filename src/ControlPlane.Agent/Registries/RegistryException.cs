namespace ControlPlane.Agent.Registries;

internal enum RegistryFailure
{
    /// <summary>The registry responded, and would respond the same again. Other credentials may help.</summary>
    Rejected,

    /// <summary>The name does not resolve, or the connection or its TLS handshake is refused.</summary>
    Unreachable,

    /// <summary>A timeout, a broken connection, 408, 429 or 5xx: worth retrying at once.</summary>
    Transient,
}

/// <summary>An image cannot be pulled from a registry; the message says why.</summary>
internal sealed class RegistryException(
    string message, RegistryFailure failure = RegistryFailure.Rejected, Exception? inner = null)
    : Exception(message, inner)
{
    public RegistryFailure Failure => failure;

    /// <summary>The response's <c>Retry-After</c>, if any.</summary>
    public TimeSpan? RetryAfter { get; init; }
}
