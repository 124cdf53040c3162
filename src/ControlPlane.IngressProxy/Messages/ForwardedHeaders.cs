using System.Globalization;
using System.Net;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Rules;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Messages;

/// <summary>Tells the pod about the client. Only a trusted proxy's own such headers are kept.</summary>
/// <param name="tcpBalancers">They pass a visitor's headers on unchecked, and so are never trusted.</param>
internal sealed class ForwardedHeaders(IReadOnlyList<IPNetwork> trusted, IReadOnlyList<IPNetwork> tcpBalancers)
{
    public static ForwardedHeaders Of(IEnumerable<IngressClassView> classes)
    {
        var builtIn = classes.Where(one => one.IsBuiltIn).ToList();
        return new(
            RangesIn(IngressClassView.TrustedProxiesAnnotation), RangesIn(IngressClassView.ProxyProtocolAnnotation));

        List<IPNetwork> RangesIn(string annotation) =>
        [
            .. builtIn.SelectMany(one => ListAnnotation.Split(one.Metadata.Annotations?.GetValueOrDefault(annotation)))
                .Select(RangeOf).OfType<IPNetwork>(),
        ];

        static IPNetwork? RangeOf(string text) => ApiAddresses.Range(text)
            ?? ApiAddresses.Range($"{text}/{(text.Contains(':') ? 128 : 32)}");
    }

    public bool IsTcpBalancer(IPAddress address) =>
        tcpBalancers.Count > 0 && tcpBalancers.Any(range => range.Contains(Unmapped(address)));

    /// <summary>
    /// Returns whether a request must be rejected, because its balancer sends no PROXY header and so would pass on one
    /// that a visitor has forged. A release check is served: such a visitor gains nothing by posing as one.
    /// </summary>
    public bool LacksProxyHeader(HttpContext context)
    {
        if (tcpBalancers.Count == 0) return false;
        if (context.Features.Get<MissingProxyHeader>() is null) return false;
        var request = context.Request;
        return !HttpMethods.IsGet(request.Method) || !request.Headers.ContainsKey(RouteProbe.Header);
    }

    public void AddTo(HeaderList headers, HttpContext context)
    {
        var peer = Unmapped(context.Connection.RemoteIpAddress!);
        var client = peer;
        var chain = peer.ToString();
        var port = context.Connection.LocalPort.ToString(CultureInfo.InvariantCulture);
        var isTrusted = IsTrusted(peer);
        if (isTrusted)
        {
            // Each proxy appends its peer, so everything left of the first untrusted address may be forged.
            // Kestrel still has the header if the client has named it in Connection, to pass for the balancer.
            var hops = ListAnnotation.Split(context.Request.Headers["X-Forwarded-For"]);
            for (var i = hops.Length - 1; i >= 0 && IsTrusted(client) && IPEndPoint.TryParse(hops[i], out var hop); i--)
            {
                client = Unmapped(hop.Address);
            }

            chain = string.Join(", ", [.. hops, chain]);
            headers.Remove("X-Forwarded-For");
            headers.Remove("X-Real-IP");
            if (headers.Get("X-Forwarded-Proto") is { } scheme) port = HeaderList.Same(scheme, "https") ? "443" : "80";
        }

        // CGI and WSGI applications cannot tell an underscore from a hyphen.
        headers.RemoveAll(line => IsReserved(line.Name.Replace('_', '-')) && (!isTrusted || line.Name.Contains('_')));
        headers.Add(("X-Forwarded-For", chain));
        headers.Add(("X-Real-IP", client.ToString()));
        Default("X-Forwarded-Proto", context.Request.Scheme);
        Default("X-Forwarded-Host", context.Request.Headers.Host.ToString());
        Default("X-Forwarded-Port", port);

        void Default(string name, string value)
        {
            if (!isTrusted || headers.Get(name) is null) headers.Add((name, value));
        }
    }

    private bool IsTrusted(IPAddress address) =>
        trusted.Count > 0 && trusted.Any(range => range.Contains(address)) && !IsTcpBalancer(address);

    private static IPAddress Unmapped(IPAddress address) => address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;

    private static bool IsReserved(string name) => name.StartsWith("X-Forwarded-", StringComparison.OrdinalIgnoreCase)
        || HeaderList.Same(name, "Forwarded") || HeaderList.Same(name, "X-Real-IP");
}
