using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>Recognizes the annotations of other ingress controllers, and those that may restrict access.</summary>
internal static class ForeignAnnotations
{
    // With their subdomains. The first covers ingress-nginx, Traefik, and the balancers of AWS and Azure.
    private static readonly string[] Domains =
    [
        "ingress.kubernetes.io", "nginx.org", "nginx.com", "f5.com", "haproxy.org", "haproxy.com",
        "haproxy-ingress.github.io", "router.openshift.io", "konghq.com", "projectcontour.io", "apisix.apache.org",
        "ingress.pomerium.io", "higress.io", "zalando.org", "ingress.cilium.io", "k8s.ngrok.com", "networking.gke.io",
    ];

    // Parts of names, so that a controller's next annotation and most typos deny too.
    private static readonly string[] Restricting =
    [
        "auth", "whitelist", "white-list", "allowlist", "allow-list", "allowed_", "denylist", "deny-list", "blacklist",
        "blocklist", "source-range", "inbound-cidrs", "security-group", "private-ip", "jwt", "oidc", "client-ca",
        "tls.options", "passthrough", "waf", "modsecurity", "owasp", "app-protect", "snippet", "middleware", "plugin",
        "polic", "config-", "skipper-", "modules", "actions.", "conditions.", "http-allow-", "http-block-",
    ];

    // The starts of names that have such a part, but at most tune another rule.
    private static readonly string[] Tuning =
    [
        "auth-cache-", "auth-keepalive", "auth-realm", "auth-secret-type", "auth-method", "auth-response-headers",
        "auth-request-redirect", "auth-always-set-cookie", "auth-signin-redirect-param", "limit-", "rate-limit-",
        "ssl-policy", "referrer-policy", "content-security-policy", "modsecurity-transaction-id",
    ];

    public static bool IsForeign(string key)
    {
        var domain = $".{key.Split('/')[0]}";
        return Domains.Any(known => domain.EndsWith($".{known}", StringComparison.OrdinalIgnoreCase));
    }

    public static bool MayRestrict(string key, string value)
    {
        if (value is "" or "false" or "off" or "none") return false;
        var name = key[(key.IndexOf('/') + 1)..].ToLowerInvariant();
        return name switch
        {
            "scheme" => value == "internal",

            // Any other entry point of Traefik may be a private port.
            "router.entrypoints" => ListAnnotation.Split(value).Except(["web", "websecure", "http", "https"]).Any(),
            _ => Restricting.Any(name.Contains) && !Tuning.Any(one => name.StartsWith(one, StringComparison.Ordinal)),
        };
    }
}
