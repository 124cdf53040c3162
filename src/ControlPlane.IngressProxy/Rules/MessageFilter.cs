using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy.Messages;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace ControlPlane.IngressProxy.Rules;

/// <summary>Applies the <see cref="MessageRules"/> of a route.</summary>
internal static class MessageFilter
{
    /// <summary>Call before the access rules: a preflight has no credentials, and a 401 needs CORS too.</summary>
    /// <returns>The response to a preflight or to a body that is too large, otherwise null.</returns>
    public static LocalResponse? Apply(MessageRules rules, HttpContext context, ProxiedRequest request)
    {
        var origin = rules.Cors?.Allow(request.Headers.Get("Origin") ?? "");
        context.Response.OnStarting(() =>
        {
            if (rules.Cors is { } cors) SetCorsHeaders(cors, origin, context.Response.Headers);
            SetResponseHeaders(rules.Headers, context.Response);
            return Task.CompletedTask;
        });

        if (rules.BodySizeMaxBytes is { } limit && request.Upgrade is null)
        {
            if (context.Request.ContentLength > limit) return new(413, $"the request body exceeds {limit} bytes");
            context.Features.GetRequiredFeature<IHttpMaxRequestBodySizeFeature>().MaxRequestBodySize = limit;
        }

        return origin is not null && context.Request.Method == "OPTIONS" ? new(204, "") : null;
    }

    /// <summary>Call after the access rules, which must judge the visitor's own request.</summary>
    public static void SetRequestHeaders(MessageRules rules, HeaderList headers)
    {
        var wanted = Array.FindAll(rules.Headers, rule => rule.Action == HeaderAction.SetOnRequest);
        if (wanted.Length == 0) return;
        headers.RemoveSpellings(wanted.Select(rule => rule.Name));
        headers.AddRange(wanted.Where(rule => rule.Value != "").Select(rule => (rule.Name, rule.Value)));
    }

    private static void SetCorsHeaders(CorsRule rule, string? origin, IHeaderDictionary headers)
    {
        // Or a cache would give one origin the response for another.
        if (origin != "*") headers.Append("Vary", "Origin");
        if (origin is null) return;
        headers.AccessControlAllowOrigin = origin;
        foreach (var (name, value) in rule.Headers) headers[name] = value;
    }

    private static void SetResponseHeaders(HeaderRule[] rules, HttpResponse response)
    {
        var isSuccess = response.StatusCode is 200 or 201 or 204 or 206 or (>= 301 and <= 304) or 307 or 308;
        foreach (var (action, name, value) in rules)
        {
            if (action == HeaderAction.SetOnRequest || (action == HeaderAction.Add && !isSuccess)) continue;
            if (action == HeaderAction.Set) response.Headers.Remove(name);
            if (value != "") response.Headers.Append(name, value);
        }
    }
}
