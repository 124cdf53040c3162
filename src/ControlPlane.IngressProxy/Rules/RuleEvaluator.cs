using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Rules;
using ControlPlane.IngressProxy.Certificates;
using ControlPlane.IngressProxy.Messages;
using ControlPlane.IngressProxy.Routing;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy.Rules;

/// <summary>Applies the rules of a route in nginx's order: redirects, access, and the rewrite. Thread-safe.</summary>
internal sealed class RuleEvaluator(ForwardAuthenticator forwardAuth) : IDisposable
{
    // Some frameworks route by these instead of the request's path.
    private static readonly string[] PathOverrides = ["X-Original-URL", "X-Rewrite-URL"];

    private readonly BasicAuthenticator _basicAuth = new(PasswordHashes.Verify);

    /// <summary>Returns null for a Secret that is missing, or not read yet.</summary>
    public Func<ObjectName, Secret?> SecretOf { get; set; } = _ => null;

    public Func<int?> HttpsPort { get; set; } = () => null;

    /// <summary>Returns the response, or null once the request has been prepared for the pod.</summary>
    public async Task<LocalResponse?> ApplyAsync(
        IngressRoutes routes, RouteMatch match, HttpContext context, ProxiedRequest request, VisitorUrl url)
    {
        var policies = match.Policies ?? [];
        if (policies.Exists(policy => policy.Denials.Count > 0))
        {
            return LocalResponse.Failure(403, "an access rule cannot be applied");
        }

        var messages = match.Route?.Messages;
        if (messages is not null && MessageFilter.Apply(messages, context, request) is { } early) return early;
        if (match.Route?.Routing is { } routing && RedirectOf(routing, url) is { } redirect) return redirect;
        HeaderList identity = [];
        foreach (var policy in policies)
        {
            var rejection = await AuthorizeAsync(policy, ChecksOf(policy));
            if (rejection is { Status: 401 } && policy.ForwardAuth?.SignIn is { } signIn)
            {
                return LocalResponse.Redirect(302, url.Expand(signIn));
            }

            if (rejection is not null) return rejection;
            if (policy.MaintenancePage is { } page) return new(503, page) { IsPage = true };
        }

        Prepare(request, match, identity);
        if (messages is not null) MessageFilter.SetRequestHeaders(messages, request.Headers);
        return null;

        async IAsyncEnumerable<LocalResponse?> ChecksOf(IngressPolicy policy)
        {
            // ForwardedHeaders has replaced the client's own header.
            if (AllowsAddress(policy, request.Headers.Get("X-Real-IP")) is { } isAllowed)
            {
                yield return isAllowed ? null : new LocalResponse(403, "access is denied from this address");
            }

            if (policy.BasicAuth is { } basic)
            {
                var secret = SecretOf(new(policy.Namespace, basic.Secret));
                var authorization = request.Headers.Get("Authorization");
                yield return await _basicAuth.CheckAsync(basic, secret, authorization, context.RequestAborted);
            }

            if (policy.ForwardAuth is not { } forward) yield break;
            var service = routes.AuthServiceOf(policy.Namespace, forward, url.Host);
            yield return await forwardAuth.CheckAsync(forward, service, context, request.Headers, url, identity);
        }
    }

    public void Dispose() => _basicAuth.Dispose();

    /// <param name="checks">The rejection of each check, or null for one that passes. Evaluated on demand.</param>
    private static async Task<LocalResponse?> AuthorizeAsync(
        IngressPolicy policy, IAsyncEnumerable<LocalResponse?> checks)
    {
        LocalResponse? result = null;
        await foreach (var rejection in checks)
        {
            if (rejection is null && policy.SatisfiesAny) return null;
            if (rejection is null) continue;
            if (!policy.SatisfiesAny || rejection.Status is not (401 or 403)) return rejection;

            // A 401 takes precedence, because the visitor can still log in.
            if (result is not { Status: 401 }) result = rejection;
        }

        return result;
    }

    /// <returns>Null if no list decides.</returns>
    private static bool? AllowsAddress(IngressPolicy policy, string? client)
    {
        if (policy is { Allowlist: null, Denylist: null }) return null;
        if (NetworkAddress.Read(client) is not { } address) return false;
        if (policy.Denylist?.Any(range => range.Contains(address)) == true) return false;
        return policy.Allowlist?.Any(range => range.Contains(address));
    }

    private static void Prepare(ProxiedRequest request, RouteMatch match, HeaderList identity)
    {
        var headers = request.Headers;
        if (match.Policies is not null) headers.RemoveSpellings(PathOverrides);
        foreach (var policy in match.Policies ?? [])
        {
            if (policy.BasicAuth is not null) headers.Remove("Authorization");
            if (policy.ForwardAuth is { } rule) headers.RemoveSpellings(rule.IdentityHeaders);
        }

        headers.AddRange(identity.Distinct());
        if (match.Route is { Pattern: { } pattern, Routing.RewriteTarget: { } target } route && target != route.Path)
        {
            request.Target = PathRewriter.Rewrite(request.Target, pattern, target);
        }
    }

    private LocalResponse? RedirectOf(RoutingRules rules, VisitorUrl url)
    {
        var host = url.Host;
        if (rules.HostRedirects?.GetValueOrDefault(host) is { } other)
        {
            return LocalResponse.Redirect(308, url.WithHost(other));
        }

        if (rules.AppRoot is { } root && url.Target is "/" or ['/', '?', ..])
        {
            return LocalResponse.Redirect(302, url.Expand($"$scheme://$http_host{root}"));
        }

        if (rules.Redirect is var (status, location)) return LocalResponse.Redirect(status, url.Expand(location));
        if (url.IsHttps || rules.HttpsHosts?.Overlaps([host, IngressClaims.WildcardOf(host), ""]) != true) return null;

        // An issuer such as cert-manager gets the first certificate over HTTP.
        var isChallenge = url.Target.StartsWith(AcmeResponder.ChallengePath, StringComparison.Ordinal);
        return isChallenge ? null : LocalResponse.Redirect(308, url.WithHttps(HttpsPort() ?? 443));
    }
}
