using System.Security.Cryptography.X509Certificates;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Health.Surveys;
using ControlPlane.Server.Security;

namespace ControlPlane.Server.Hosting;

/// <summary>Lets a server survey its cluster through the API, exactly as <c>doctor</c> does.</summary>
internal static class OwnSurvey
{
    /// <summary>The user of its requests in the audit log.</summary>
    private const string User = "system:health-survey";

    public static async Task<ClusterSurvey> ReadAsync(Uri server, PkiDirectory identity, CancellationToken stop)
    {
        // The key never leaves the process. A new certificate for each survey follows a rotation of the CA.
        var issued = identity.Keys.Active.Authority.IssueClient(User, Caller.Masters, TimeProvider.System.GetUtcNow());
        using var certificate = issued.ToCertificate();
        var authorities = new X509Certificate2Collection();
        authorities.ImportFromPem(identity.AuthorityPem);
        var config = new ClientConfig
        {
            Servers = [server],
            CertificateAuthorities = authorities,
            ClientCertificate = () => certificate,
        };
        using var api = new ApiConnection(config);
        return await SurveyReader.ReadAsync(api, stop);
    }
}
