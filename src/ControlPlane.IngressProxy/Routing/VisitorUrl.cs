using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy.Messages;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Routing;

/// <summary>The URL that a client has asked for, from which redirects are built.</summary>
internal readonly struct VisitorUrl(HttpContext context, ProxiedRequest request, HostString authority)
{
    /// <summary>Also true if a trusted balancer has terminated TLS.</summary>
    public bool IsHttps => context.Request.IsHttps
        || (request.Headers.Elements("X-Forwarded-Proto") is [var scheme, ..] && !HeaderList.Same(scheme, "http"));

    public string Host => IngressRoutes.Canonical(authority.Host);

    /// <summary>The path and query, in ASCII.</summary>
    public string Target => request.Target == "*" ? "/" : RequestPaths.EscapeNonAscii(request.Target);

    private string Scheme => IsHttps ? "https" : "http";

    public string Expand(string template) =>
        UrlTemplate.Expand(template, context.Request.Method, Scheme, Host, authority.Value ?? "", Target);

    public string WithHost(string host) => $"{Scheme}://{host}{(authority.Port is { } port ? $":{port}" : "")}{Target}";

    /// <param name="port">The proxy's HTTPS port.</param>
    public string WithHttps(int port)
    {
        // A client that used another port came through a balancer or NAT, whose HTTPS port is presumably the default.
        var suffix = port != 443 && (authority.Port ?? 80) == context.Connection.LocalPort ? $":{port}" : "";
        return $"https://{authority.Host}{suffix}{Target}";
    }
}
