using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Apps.Engines;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Databases;

/// <summary>Generates a database's Secret, and derives the values of the app's config from it.</summary>
internal static class DatabaseCredentials
{
    public static JsonObject NewSecret(AppDatabase database) => database.NewSecret(
        RandomNumberGenerator.GetHexString(40, lowercase: true),
        database.Engine == DatabaseEngine.Postgres ? NewCertificate(database.Host) : null);

    /// <summary>Returns a URL in base64.</summary>
    public static string UrlOf(AppDatabase database, ResourceObject secret, string? extra = null)
    {
        var password = Decode(secret.ToDocument().Text("data", AppDatabase.PasswordKey));
        return Convert.ToBase64String(Encoding.UTF8.GetBytes(database.UrlOf(password, extra)));
    }

    /// <summary>Compares two URLs in base64, of which one may have the other scheme of PostgreSQL.</summary>
    public static bool AreSame(string first, string second) =>
        Decode(first).Replace("postgres://", "postgresql://") == Decode(second).Replace("postgres://", "postgresql://");

    private static string Decode(string base64) => Encoding.UTF8.GetString(Convert.FromBase64String(base64));

    // Self-signed and never renewed: it serves clients that require encryption without verification, as on Heroku.
    private static string NewCertificate(string host)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=postgres", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(host);
        request.CertificateExtensions.Add(names.Build());
        var now = TimeProvider.System.GetUtcNow();
        using var certificate = request.CreateSelfSigned(now.AddDays(-1), now.AddYears(30));
        return $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}";
    }
}
