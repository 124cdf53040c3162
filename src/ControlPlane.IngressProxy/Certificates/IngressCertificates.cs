using System.Collections.Concurrent;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Secrets;
using Microsoft.Extensions.Logging;

namespace ControlPlane.IngressProxy.Certificates;

/// <summary>The watched Secrets and their certificates, only in memory. One thread writes, and any may read.</summary>
internal sealed class IngressCertificates(ILogger logger)
{
    private readonly ConcurrentDictionary<ObjectName, (Secret Source, SslStreamCertificateContext? Chain)> _loaded = [];

    /// <summary>Returns the certificate of the first of these Secrets that has one, or null.</summary>
    public SslStreamCertificateContext? Find(IEnumerable<ObjectName> secrets) =>
        secrets.Select(name => _loaded.GetValueOrDefault(name).Chain).FirstOrDefault(chain => chain is not null);

    public Secret? SourceOf(ObjectName name) => _loaded.GetValueOrDefault(name).Source;

    /// <summary>Loads a Secret if it has changed. If it is invalid, its previous certificate stays in use.</summary>
    public void Load(ObjectName name, Secret secret)
    {
        var (previous, chain) = _loaded.GetValueOrDefault(name);
        if (ReferenceEquals(previous, secret)) return;

        // An ACME host's Secret also changes during an order, and has no certificate at first.
        _loaded[name] = (secret, PemOf(secret) == PemOf(previous) ? chain : Parse(name, secret) ?? chain);
    }

    public void Remove(ObjectName name) => _loaded.TryRemove(name, out _);

    private static (string Chain, string Key) PemOf(Secret? secret)
    {
        string Read(string key) => Encoding.UTF8.GetString(secret?.Data?.GetValueOrDefault(key) ?? []);
        return (Read("tls.crt"), Read("tls.key"));
    }

    private SslStreamCertificateContext? Parse(ObjectName name, Secret secret)
    {
        try
        {
            var pem = PemOf(secret);
            var issuers = new X509Certificate2Collection();
            issuers.ImportFromPem(pem.Chain);
            var chain = CertificateContexts.Create(X509Certificate2.CreateFromPem(pem.Chain, pem.Key), issuers);
            logger.LogInformation("loaded the certificate in Secret {Secret}", name);
            return chain;
        }
        catch (Exception invalid) when (invalid is CryptographicException or ArgumentException or NotSupportedException)
        {
            logger.LogWarning("ignoring Secret {Secret}: tls.crt and tls.key must be a PEM certificate and its key: "
                + "{Reason}", name, invalid.Message);
            return null;
        }
    }
}
