using System.Net;
using System.Net.Security;
using System.Text;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy.Routing;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Certificates;

/// <summary>
/// The proxy's part of ACME: serves HTTP-01 challenges, and redirects hosts with a certificate to HTTPS. One thread
/// writes, and any may read.
/// </summary>
/// <param name="httpsPort">Returns null while the HTTPS port is closed.</param>
internal sealed class AcmeResponder(IngressCertificates certificates, Func<int?> httpsPort, TimeProvider time)
{
    public const string ChallengePath = "/.well-known/acme-challenge/";

    private volatile Dictionary<string, (ObjectName Secret, bool IsRedirected)> _hosts = [];
    private List<AcmeHost>? _source;

    public IEnumerable<ObjectName> Secrets => _hosts.Values.Select(host => host.Secret);

    /// <summary>The value of <see cref="AcmeHost.ChallengesAnnotation"/>.</summary>
    public string Challenges => string.Join(' ', Secrets.Select(ChallengeIn).OfType<string>());

    public void SetHosts(List<AcmeHost> hosts)
    {
        if (ReferenceEquals(hosts, _source)) return;
        _hosts = (_source = hosts).Where(host => host.Problem is null).ToDictionary(
            host => host.Name, host => (new ObjectName(BuiltInIngress.Namespace, host.SecretName), host.IsRedirected),
            StringComparer.OrdinalIgnoreCase);
    }

    public SslStreamCertificateContext? CertificateFor(string serverName) =>
        _hosts.TryGetValue(serverName.TrimEnd('.'), out var host) ? certificates.Find([host.Secret]) : null;

    /// <summary>Starts the response, or returns null if the request is for a pod.</summary>
    public Task? Respond(HttpContext context, ProxiedRequest request, HostString authority)
    {
        if (!_hosts.TryGetValue(authority.Host.TrimEnd('.'), out var host)) return null;
        var response = context.Response;
        if (request.Target.StartsWith(ChallengePath, StringComparison.Ordinal))
        {
            // Other tokens go to the pods, which may run their own ACME client.
            var challenge = ChallengeIn(host.Secret);
            if (challenge is null || request.Target != ChallengePath + challenge.Split('.')[0]) return null;
            response.ContentType = "application/octet-stream";
            return response.WriteAsync(challenge);
        }

        if (context.Request.IsHttps || !host.IsRedirected || !request.Target.StartsWith('/')) return null;

        var url = new VisitorUrl(context, request, authority);
        if (url.IsHttps) return null;
        var isValid = certificates.Find([host.Secret]) is { } own && own.TargetCertificate.NotAfter > time.GetUtcNow();
        if (!isValid || httpsPort() is not { } port) return null;

        response.StatusCode = (int)HttpStatusCode.PermanentRedirect;
        response.Headers.Location = url.WithHttps(port);
        response.Headers.Server = PodResponse.ServerName;
        return Task.CompletedTask;
    }

    private string? ChallengeIn(ObjectName secret) =>
        certificates.SourceOf(secret)?.Data?.GetValueOrDefault(AcmeHost.ChallengeKey) is { } bytes
            ? Encoding.UTF8.GetString(bytes) : null;
}
