using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Authentication;

/// <summary>
/// Authenticates a request by its bearer token or, without one, by the connection's client certificate.
/// </summary>
/// <param name="chain">Tried in order for a token that is not cached.</param>
internal sealed class Authenticator(
    ImmutableArray<ITokenAuthenticator> chain, ClientCertificates certificates, Revocations revocations,
    TimeProvider time)
{
    private const string BearerPrefix = "Bearer ";
    private const string TokenProtocolPrefix = "base64url.bearer.authorization.k8s.io.";

    // A typical token and its identity take 4 KB. The cache is emptied when its tokens reach this total length.
    private const int CachedCharactersMax = 16 << 20;

    // Timers cannot wait longer. A client whose token is still valid by then reconnects.
    private static readonly TimeSpan TimerDelayMax = TimeSpan.FromDays(49);

    // String hashes are seeded per process and compared first, so lookup timing reveals nothing about a cached token.
    private readonly ConcurrentDictionary<string, VerifiedToken> _verified = new(StringComparer.Ordinal);
    private int _cachedCharacters;

    /// <summary>Returns the request's user, or <see cref="Caller.Anonymous"/> if it has no credentials.</summary>
    /// <param name="isLongRunning">Whether to abort the request when that user is revoked.</param>
    /// <exception cref="ApiException">401 for invalid credentials.</exception>
    public ValueTask<Caller> AuthenticateAsync(HttpContext http, bool isLongRunning) =>
        BearerTokenOf(http) is { } token
            ? ByTokenAsync(http, token, isLongRunning) : new(certificates.Authenticate(http, isLongRunning));

    /// <summary>Checks everything about a token except its audiences.</summary>
    /// <exception cref="ApiException">401 if it is not authentic, has expired or was revoked.</exception>
    /// <param name="response">Gets a warning if the token of a user has expired, or soon will.</param>
    public async ValueTask<VerifiedToken> VerifyAsync(
        ReadOnlyMemory<char> token, CancellationToken cancellationToken, HttpResponse? response = null)
    {
        if (!_verified.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(token.Span, out var verified))
        {
            verified = await VerifyUncachedAsync(token.ToString());
        }

        var now = time.GetUtcNow();
        if (verified.Credential is { IsOfUser: true }) CheckUserExpiry(verified, now, response);
        if (now >= verified.Expires) throw ApiErrors.Unauthorized("the token has expired; request a new one");
        if (now < verified.NotBefore)
        {
            throw ApiErrors.Unauthorized("the token is not valid yet; check the clocks of the servers");
        }

        if (verified.Credential?.IsKeyRetired() == true)
        {
            throw ApiErrors.Unauthorized("the token's signing key was retired; request a new one");
        }

        if (verified.Credential is { } credential && await revocations.IsRevokedAsync(credential, cancellationToken))
        {
            throw ApiErrors.Unauthorized(credential.IsOfUser
                ? "this user's access was revoked; ask an administrator for a new kubeconfig"
                : "the token's ServiceAccount, or the object that it is bound to, was deleted");
        }

        return verified;
    }

    /// <exception cref="ApiException">401 if the token was issued for another service.</exception>
    public static VerifiedToken RequireAudience(VerifiedToken token) =>
        token.Audiences.Contains(ServiceAccountTokens.Issuer) ? token
            : throw ApiErrors.Unauthorized($"the token's audiences do not include {ServiceAccountTokens.Issuer}");

    /// <summary>Whether a WebSocket subprotocol carries a bearer token. It must never be echoed.</summary>
    public static bool IsTokenProtocol(string protocol) =>
        protocol.StartsWith(TokenProtocolPrefix, StringComparison.Ordinal);

    private static void CheckUserExpiry(VerifiedToken token, DateTimeOffset now, HttpResponse? response)
    {
        const string Subject = "the kubeconfig's token";
        if (now < CredentialExpiry.NoticeFrom(token.NotBefore, token.Expires)) return;
        var command = CiIdentity.Matches(token.Caller) ? "app credential" : $"user add {token.Caller.Name}";
        var remedy = $"ask an administrator to run `controlplane {command}` again";
        if (now >= token.Expires) throw CredentialExpiry.Reject(response, Subject, token.Expires, remedy);
        if (response is not null) CredentialExpiry.Announce(response, Subject, token.Expires, remedy);
    }

    private static ReadOnlyMemory<char>? BearerTokenOf(HttpContext http)
    {
        if (http.Request.Headers.Authorization.ToString() is { Length: > 0 } authorization)
        {
            return authorization.StartsWith(BearerPrefix, StringComparison.OrdinalIgnoreCase)
                ? authorization.AsMemory(BearerPrefix.Length).Trim() : throw ApiErrors.Unauthorized();
        }

        // Browsers cannot set headers on a WebSocket, so SignalR clients send the token in the query.
        if (http.Request.Path.StartsWithSegments("/hubs")
            && http.Request.Query["access_token"].FirstOrDefault() is { Length: > 0 } token)
        {
            return token.AsMemory().Trim();
        }

        // Kubernetes' browser clients send it as a subprotocol instead.
        if (http.Request.Headers.SecWebSocketProtocol.Count > 0
            && http.WebSockets.WebSocketRequestedProtocols.FirstOrDefault(IsTokenProtocol) is { } protocol)
        {
            var encoded = protocol.AsSpan(TokenProtocolPrefix.Length);
            if (!Base64Url.IsValid(encoded)) throw ApiErrors.Unauthorized();
            return Encoding.UTF8.GetString(Base64Url.DecodeFromChars(encoded)).AsMemory().Trim();
        }

        return null;
    }

    private async ValueTask<Caller> ByTokenAsync(HttpContext http, ReadOnlyMemory<char> token, bool isLongRunning)
    {
        var verified = RequireAudience(await VerifyAsync(token, http.RequestAborted, http.Response));
        if (isLongRunning && verified.Credential is { } credential)
        {
            var end = CredentialEnd.For(http, "the token was revoked; get a new one");
            http.Response.RegisterForDispose(revocations.Watch(credential, end));
        }

        // A watch has a timeout, but a connection to the hub would otherwise outlive its token indefinitely.
        // So would a shell that the holder of a CI credential keeps open.
        var endsWithToken = http.Request.Path.StartsWithSegments("/hubs")
            || (isLongRunning && CiIdentity.Matches(verified.Caller));
        if (verified.Caller.Expires is { } expires && endsWithToken)
        {
            var remaining = new TimeSpan(Math.Clamp((expires - time.GetUtcNow()).Ticks, 0, TimerDelayMax.Ticks));
            var end = CredentialEnd.For(http, "the token has expired; get a new one");
            http.Response.RegisterForDisposeAsync(
                time.CreateTimer(_ => end(), null, remaining, Timeout.InfiniteTimeSpan));
        }

        return verified.Caller;
    }

    private async Task<VerifiedToken> VerifyUncachedAsync(string token)
    {
        foreach (var authenticator in chain)
        {
            if (await authenticator.VerifyAsync(token) is not { } verified) continue;
            if (!verified.IsCacheable) return verified;
            if (Interlocked.Add(ref _cachedCharacters, token.Length) > CachedCharactersMax)
            {
                Volatile.Write(ref _cachedCharacters, 0);
                _verified.Clear();
            }

            return _verified.GetOrAdd(token, verified);
        }

        throw ApiErrors.Unauthorized();
    }
}
