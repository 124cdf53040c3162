using System.Net.WebSockets;
using System.Text.Encodings.Web;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Connections;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace ControlPlane.Dashboard.Live;

/// <summary>Configures the transports of <see cref="PageHub"/>, and authenticates their requests (ADR 86).</summary>
internal static class PageHubEndpoint
{
    public const string Path = "/hubs/page";

    private const string Protocol = "page";

    // Without WebSockets, tabs and actions take turns on the browser's six connections.
    private static readonly TimeSpan PollTimeout = TimeSpan.FromSeconds(1);

    public static void AddServices(IServiceCollection services)
    {
        var signalR = services.AddSignalR(hub =>
        {
            hub.KeepAliveInterval = TimeSpan.FromSeconds(10);

            // A browser runs the timers of a hidden tab once a minute.
            hub.ClientTimeoutInterval = TimeSpan.FromMinutes(3);
        });
        signalR.AddJsonProtocol(json =>
        {
            json.PayloadSerializerOptions.TypeInfoResolver = LiveJson.Default;
            json.PayloadSerializerOptions.Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping;
        });
    }

    public static void Map(IEndpointRouteBuilder routes, PageHubContext shared)
    {
        var endpoints = routes.MapHub<PageHub>(Path, options =>
        {
            options.Transports = HttpTransportType.WebSockets | HttpTransportType.LongPolling;
            options.LongPolling.PollTimeout = PollTimeout;
            options.WebSockets.SubProtocolSelector = offered => offered.FirstOrDefault(one => one == Protocol)!;
        });
        endpoints.Finally(endpoint =>
        {
            var next = endpoint.RequestDelegate!;
            endpoint.RequestDelegate = async context =>
            {
                if (await AdmitAsync(context, shared)) await next(context);
            };
        });
    }

    /// <summary>A WebSocket passes its session as a second subprotocol, which no proxy logs.</summary>
    public static string TokenOf(HttpContext context) =>
        context.Request.Headers.GetCommaSeparatedValues("Sec-WebSocket-Protocol") is [Protocol, var token]
            ? token : DashboardSession.TokenOf(context);

    private static async Task<bool> AdmitAsync(HttpContext context, PageHubContext shared)
    {
        SecurityHeaders.Add(context);
        context.Items[nameof(PageHubContext)] = shared;
        if (context.Features.Get<IHttpWebSocketFeature>() is { IsWebSocketRequest: true } sockets)
        {
            if (!IsSameOrigin(context.Request))
            {
                context.Response.StatusCode = StatusCodes.Status403Forbidden;
                await context.Response.WriteAsync("Origin differs from Host; a proxy must pass the Host header on.");
                return false;
            }

            context.Features.Set<IHttpWebSocketFeature>(new CompressedSockets(sockets));
        }

        // An open connection already watches for its user's revocation.
        var token = TokenOf(context);
        if (context.Request.Query.ContainsKey("id") && shared.Login.IdentityOf(token) is not null) return true;
        using var session = await DashboardSession.OpenAsync(context, token, shared.Login, shared.Sources);
        return session is not null;
    }

    // CORS covers the polls, but not a WebSocket. Only browsers send an origin, and their scripts set no header here.
    private static bool IsSameOrigin(HttpRequest request)
    {
        if (request.Headers.Origin.Count == 0) return true;
        var hosts = request.Headers.GetCommaSeparatedValues("X-Forwarded-Host").Append(request.Host.Value);
        return request.Headers.Origin.ToString().Split("://") is ["http" or "https", var authority]
            && hosts.Contains(authority, StringComparer.OrdinalIgnoreCase);
    }

    // SignalR has no option for this. What the server sends has no credential that compression could reveal.
    private sealed class CompressedSockets(IHttpWebSocketFeature inner) : IHttpWebSocketFeature
    {
        public bool IsWebSocketRequest => inner.IsWebSocketRequest;

        public Task<WebSocket> AcceptAsync(WebSocketAcceptContext context)
        {
            context.DangerousEnableCompression = true;
            return inner.AcceptAsync(context);
        }
    }
}
