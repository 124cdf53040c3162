using System.Buffers.Text;
using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.Api.Errors;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// Authenticates a request by its bearer token or, without one, by the connection's client certificate.
/// </summary>
internal sealed class Authenticator
{
    private const string BearerPrefix = "Bearer ";
    private const string TokenProtocolPrefix = "base64url.bearer.authorization.k8s.io.";
    private static readonly object CallerItem = new();

    private static readonly Caller JoiningAgent = new("system:joining-agent", [Caller.Joining, Caller.Authenticated]);

    private readonly INodeAuthority? _nodes;

    // Keyed by the token's hash, so that lookup timing reveals nothing about the secret.
    private readonly Dictionary<string, Caller> _tokens = new(StringComparer.Ordinal);

    /// <param name="tokens">Static bearer tokens and their users.</param>
    /// <param name="nodes">Validates join tokens. Null if there are none.</param>
    public Authenticator(IReadOnlyDictionary<string, Caller> tokens, INodeAuthority? nodes)
    {
        _nodes = nodes;
        foreach (var (token, caller) in tokens) _tokens[Fingerprint(token)] = WithAuthenticated(caller);
    }

    /// <exception cref="ApiException">
    /// 401 for invalid credentials. A request without any is <see cref="Caller.Anonymous"/>.
    /// </exception>
    public Caller Authenticate(HttpContext http)
    {
        var authorization = http.Request.Headers.Authorization.ToString();
        if (authorization.Length > 0) return ByToken(authorization);
        // Browsers cannot set headers on a WebSocket, so SignalR clients send the token in the query.
        if (http.Request.Path.StartsWithSegments("/hubs")
            && http.Request.Query["access_token"].FirstOrDefault() is { Length: > 0 } token)
        {
            return ByToken(BearerPrefix + token);
        }

        // Kubernetes' browser clients send it as a subprotocol instead.
        if (http.Request.Headers.SecWebSocketProtocol.Count > 0
            && http.WebSockets.WebSocketRequestedProtocols.FirstOrDefault(IsTokenProtocol) is { } protocol)
        {
            var encoded = protocol.AsSpan(TokenProtocolPrefix.Length);
            if (!Base64Url.IsValid(encoded)) throw ApiErrors.Unauthorized();
            return ByToken(BearerPrefix + Encoding.UTF8.GetString(Base64Url.DecodeFromChars(encoded)));
        }

        if (!http.Request.IsHttps) return Caller.Anonymous;

        // The certificate belongs to the connection, so cache its user per connection.
        var items = http.Features.Get<IConnectionItemsFeature>()?.Items;
        if (items is null) return ByConnection(http);
        // HTTP/2 streams run concurrently, and the dictionary is not thread-safe.
        lock (items)
        {
            if (items.TryGetValue(CallerItem, out var known) && known is Caller caller) return caller;
            caller = ByConnection(http);
            items[CallerItem] = caller;
            return caller;
        }
    }

    /// <summary>Whether a WebSocket subprotocol carries a bearer token. It must never be echoed.</summary>
    public static bool IsTokenProtocol(string protocol) =>
        protocol.StartsWith(TokenProtocolPrefix, StringComparison.Ordinal);

    // The TLS handshake has already rejected certificates that the cluster CA did not issue.
    private static Caller ByConnection(HttpContext http) =>
        http.Connection.ClientCertificate is { } certificate ? ByCertificate(certificate) : Caller.Anonymous;

    private Caller ByToken(string authorization)
    {
        if (!authorization.StartsWith(BearerPrefix, StringComparison.OrdinalIgnoreCase)) throw ApiErrors.Unauthorized();
        var token = authorization[BearerPrefix.Length..].Trim();
        if (_tokens.TryGetValue(Fingerprint(token), out var caller)) return caller;
        return _nodes?.IsJoinToken(token) == true ? JoiningAgent : throw ApiErrors.Unauthorized();
    }

    private static Caller ByCertificate(X509Certificate2 certificate)
    {
        var name = "";
        var groups = ImmutableArray.CreateBuilder<string>();
        foreach (var part in certificate.SubjectName.EnumerateRelativeDistinguishedNames())
        {
            if (part.HasMultipleElements) continue;
            if (part.GetSingleElementType().Value == "2.5.4.3") name = part.GetSingleElementValue() ?? "";
            else if (part.GetSingleElementType().Value == "2.5.4.10" && part.GetSingleElementValue() is { } group)
            {
                groups.Add(group);
            }
        }

        return name.Length == 0
            ? throw ApiErrors.Unauthorized("the client certificate names no user: its subject needs a CN")
            : WithAuthenticated(new Caller(name, groups.DrainToImmutable()));
    }

    private static Caller WithAuthenticated(Caller caller) =>
        caller.IsIn(Caller.Authenticated) ? caller : caller with { Groups = caller.Groups.Add(Caller.Authenticated) };

    private static string Fingerprint(string token) =>
        Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(token)));
}
