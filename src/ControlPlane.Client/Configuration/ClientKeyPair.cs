using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Client.Configuration;

/// <summary>Loads a client certificate with its key, in a form that each system's TLS can use.</summary>
internal static class ClientKeyPair
{
    /// <exception cref="CryptographicException">They are not a valid pair.</exception>
    public static X509Certificate2 FromPem(string certificate, string key)
    {
        var pair = X509Certificate2.CreateFromPem(certificate, key);
        if (!OperatingSystem.IsWindows()) return pair;

        // Schannel cannot use an ephemeral key. An import stores the key in a file, which disposal deletes.
        using (pair)
        {
            var stored = X509CertificateLoader.LoadPkcs12(pair.Export(X509ContentType.Pkcs12), null);
            AppDomain.CurrentDomain.ProcessExit += (_, _) => stored.Dispose();
            return stored;
        }
    }
}
