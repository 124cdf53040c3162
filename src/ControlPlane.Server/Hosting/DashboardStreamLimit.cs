using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Limits;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Server.Hosting;

/// <summary>Counts the dashboard's tabs, shells and other open requests among their user's streams.</summary>
internal static class DashboardStreamLimit
{
    // A tab has several streams, and a compressor.
    private const int Weight = 8;

    /// <param name="callerOf">Returns the user of a session, or null.</param>
    public static void UseStreamLimit(this WebApplication app, StreamLimiter streams, Func<string, Caller?> callerOf) =>
        app.Use(async (HttpContext http, RequestDelegate next) =>
        {
            var caller = SessionOf(http.Request) is { } session ? callerOf(session) : null;
            IDisposable? slot;
            try
            {
                slot = caller is null ? null : streams.Acquire(caller, http.Connection.RemoteIpAddress, Weight);
            }
            catch (ApiException rejection)
            {
                http.Response.StatusCode = rejection.Status.Code;
                http.Response.ContentType = "text/plain; charset=utf-8";
                await http.Response.WriteAsync(rejection.Message, http.RequestAborted);
                return;
            }

            using (slot) await next(http);
        });

    // A WebSocket passes its session as a second subprotocol.
    private static string? SessionOf(HttpRequest request)
    {
        if (request.Headers.GetCommaSeparatedValues("Sec-WebSocket-Protocol") is [_, var session]) return session;
        return request.Headers.Authorization.ToString().Split(' ', 2) is ["Bearer", var token] ? token : null;
    }
}
