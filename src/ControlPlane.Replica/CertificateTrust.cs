using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Replica;

/// <summary>
/// The CAs and revocations by which all ports of a server judge certificates. Both can change while connections are
/// open. Thread-safe.
/// </summary>
public sealed class CertificateTrust(params X509Certificate2[] authorities)
{
    private readonly HashSet<Watcher> _watchers = [];
    private volatile State _state = new(authorities, _ => false, HasRetired: false);

    /// <summary>Returns <c>SERIAL/CN</c>. A hash would not do, because ECDSA signatures are malleable.</summary>
    public static string IdOf(X509Certificate2 certificate) =>
        $"{certificate.SerialNumber}/{certificate.GetNameInfo(X509NameType.SimpleName, forIssuer: false)}";

    /// <summary>Returns the chain policy for one handshake. It does not cover revocations.</summary>
    public X509ChainPolicy NewPolicy() => Trust.Only([.. _state.Authorities]);

    /// <param name="id">From <see cref="IdOf"/>.</param>
    public bool IsRevoked(string id) => _state.IsRevoked(id);

    /// <summary>
    /// Returns a function that tells whether a certificate that passed a handshake has been revoked, or its CA retired.
    /// A call costs one comparison while nothing changes.
    /// </summary>
    public Func<bool> RejectionOf(X509Certificate2 certificate)
    {
        // The certificate is disposed with its connection.
        var id = IdOf(certificate);
        var encoded = certificate.RawData;
        State? accepted = null;
        return () =>
        {
            var state = _state;
            if (ReferenceEquals(state, accepted)) return false;
            if (state.IsRevoked(id) || (state.HasRetired && !IsIssuedBy(state.Authorities, encoded))) return true;
            accepted = state;
            return false;
        };
    }

    /// <summary>
    /// Calls <paramref name="onRejected"/> once, as soon as the condition holds. The callback must not block or throw.
    /// </summary>
    /// <returns>Stops watching; no callback runs afterwards.</returns>
    public IDisposable Watch(Func<bool> isRejected, Action onRejected)
    {
        var watcher = new Watcher(this, isRejected, onRejected);
        lock (_watchers) _watchers.Add(watcher);
        watcher.Check();
        return watcher;
    }

    /// <summary>Replaces the CAs and revocations, and notifies the watchers. Calls must not overlap.</summary>
    public void Replace(X509Certificate2[] trusted, Func<string, bool> isRevoked)
    {
        _state = new(trusted, isRevoked, _state.HasRetired || _state.Authorities.Except(trusted).Any());
        Watcher[] watchers;
        lock (_watchers) watchers = [.. _watchers];
        foreach (var watcher in watchers) watcher.Check();
    }

    private static bool IsIssuedBy(X509Certificate2[] trusted, byte[] encoded)
    {
        using var certificate = X509CertificateLoader.LoadCertificate(encoded);
        using var chain = new X509Chain { ChainPolicy = Trust.Only([.. trusted]) };
        chain.ChainPolicy.VerificationFlags = X509VerificationFlags.IgnoreNotTimeValid;
        return chain.Build(certificate);
    }

    /// <param name="HasRetired">Whether a handshake of this process can have trusted a CA that is now gone.</param>
    private sealed record State(X509Certificate2[] Authorities, Func<string, bool> IsRevoked, bool HasRetired);

    private sealed class Watcher(CertificateTrust owner, Func<bool> isRejected, Action onRejected) : IDisposable
    {
        // Held during the callback, because Kestrel reuses a request's objects once it has disposed the watcher.
        private readonly Lock _gate = new();

        public void Check()
        {
            if (!isRejected()) return;
            lock (_gate)
            {
                if (Remove()) onRejected();
            }
        }

        public void Dispose()
        {
            lock (_gate) Remove();
        }

        private bool Remove()
        {
            lock (owner._watchers) return owner._watchers.Remove(this);
        }
    }
}
