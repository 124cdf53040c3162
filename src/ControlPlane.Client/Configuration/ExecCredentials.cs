using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Client.Configuration;

/// <summary>The result of one run of an exec plug-in.</summary>
/// <param name="Token">Empty if it returned only a certificate.</param>
internal sealed record ExecCredential(string Token, X509Certificate2? Certificate, DateTimeOffset? Expiry);

/// <summary>
/// Caches an exec plug-in's credential, and runs the plug-in again once that expires or is rejected. Thread-safe:
/// callers block during a run, so that the user logs in only once.
/// </summary>
internal sealed class ExecCredentials(Func<ExecCredential> run, TimeProvider time)
{
    // Covers a request's way to the server, and a small clock skew.
    private static readonly TimeSpan RenewalMarginMax = TimeSpan.FromSeconds(10);

    private readonly Lock _running = new();
    private ExecCredential? _current;
    private DateTimeOffset _renewAt = DateTimeOffset.MinValue;

    /// <summary>Open connections still have the earlier certificate. Calls never overlap.</summary>
    public event Action? CertificateChanged;

    /// <exception cref="KubeConfigException">The plug-in failed.</exception>
    public ExecCredential Get()
    {
        lock (_running)
        {
            if (_current is not null && time.GetUtcNow() < _renewAt) return _current;
            var earlier = _current;
            var current = _current = run();
            _renewAt = RenewalTimeOf(current);
            if (earlier is not null && earlier.Certificate?.Thumbprint != current.Certificate?.Thumbprint)
            {
                CertificateChanged?.Invoke();
            }

            return current;
        }
    }

    /// <summary>Replaces a credential that the server has rejected, unless another request already has.</summary>
    /// <returns>Whether there is a different one now.</returns>
    public bool TryReplace(ExecCredential rejected)
    {
        lock (_running)
        {
            if (ReferenceEquals(_current, rejected)) _renewAt = DateTimeOffset.MinValue;
            var current = Get();
            return current.Token != rejected.Token
                || current.Certificate?.Thumbprint != rejected.Certificate?.Thumbprint;
        }
    }

    // A plug-in returns its cached token until that expires. A fixed margin would run it for each request until then.
    private DateTimeOffset RenewalTimeOf(ExecCredential credential)
    {
        if (credential.Expiry is not { } expiry) return DateTimeOffset.MaxValue;
        var halfLeft = (expiry - time.GetUtcNow()) / 2;
        return expiry - (halfLeft < RenewalMarginMax ? halfLeft : RenewalMarginMax);
    }
}
