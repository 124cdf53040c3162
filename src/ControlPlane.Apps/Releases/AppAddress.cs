using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;

namespace ControlPlane.Apps.Releases;

/// <summary>Derives an app's URL from its Ingress.</summary>
internal static class AppAddress
{
    public static (Uri Url, string Address)? UrlOf(JsonObject ingress)
    {
        var host = ingress.Items("spec", "rules").FirstOrDefault().TextOrNull("host");
        var hasTls = ingress.Items("spec", "tls").Any(tls => tls.Texts("hosts").Contains(host ?? ""))
            || ingress.Text("metadata", "annotations", HostAnnotations.Certified).Split(',').Contains(host);
        foreach (var entry in ingress.Items("status", "loadBalancer", "ingress"))
        {
            // The built-in controller lists the HTTP port and then the HTTPS port. Others usually list none.
            var port = entry.Items("ports").ElementAtOrDefault(hasTls ? 1 : 0);
            if (port.At("error") is not null) continue;
            var address = entry.TextOrNull("ip") ?? entry.Text("hostname");
            var name = host?.Replace("*", "www") ?? address;
            return (new UriBuilder(hasTls ? "https" : "http", name, (int)(port.Number("port") ?? -1)).Uri, address);
        }

        return null;
    }

    /// <summary>Returns the hosts without a certificate, if a user has written <c>spec.tls</c> for others.</summary>
    public static IEnumerable<string> HostsWithoutTls(IngressView ingress)
    {
        var covered = ingress.TlsHosts();
        if (covered.Count == 0) return [];
        var certified = ingress.Metadata.Annotations?.GetValueOrDefault(HostAnnotations.Certified)?.Split(',') ?? [];
        return ingress.Hosts.Except(certified)
            .Where(host => host != "" && !covered.Overlaps([host, IngressClaims.WildcardOf(host), ""]));
    }
}
