using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Dashboard.Live;
using ControlPlane.Etcd.Hosting;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.Server.Hosting;

/// <summary>Connects a server's other ports to its audit log.</summary>
internal static class ListenerAudit
{
    // etcd's limit on the operations of a transaction, for comparisons and both branches.
    private const int KeyCountMax = 3 * 128;

    /// <summary>
    /// Logs the requests of known users and all rejected credentials, and attributes the API calls that a request
    /// causes to its client.
    /// </summary>
    /// <param name="callerOf">Returns the user of a bearer token, or null.</param>
    public static void UseAudit(this WebApplication app, AuditLog? audit, string via, Func<string, Caller?> callerOf)
    {
        if (audit is null) return;
        app.Use(async (HttpContext http, RequestDelegate next) =>
        {
            var origin = AuditOrigin.Current = AuditOrigin.Of(http, via);
            var access = AccessRequest.ForPath(http.Request.Method.ToLowerInvariant(), http.Request.Path);

            // The hub logs each stream instead of each poll.
            var isTransport = http.Request.Path.StartsWithSegments(PageHubEndpoint.Path);
            var record = http.Request.Headers.Authorization.ToString().Split(' ', 2) is ["Bearer", var token]
                && !isTransport && callerOf(token) is { } caller
                ? audit.Begin(http, caller, access, via, isLongRunning: access.Verb == "get") : null;
            try
            {
                await next(http);
            }
            finally
            {
                if (http.Response.StatusCode == 401) record ??= audit.Begin(Caller.Anonymous, access, origin);
                record?.Complete(http.Response.StatusCode);
            }
        });
    }

    /// <summary>Logs a stream of the dashboard's hub like the equivalent GET request.</summary>
    public static StreamAudit? BeginStream(this AuditLog audit, Caller caller, string path, string query)
    {
        // UseAudit has set the origin in the request that opened the connection.
        var record = audit.Begin(caller, AccessRequest.ForPath("get", path), AuditOrigin.Current!, path + query, null);
        return record is null ? null : new(record.StartResponse, code => record.Complete(code));
    }

    /// <summary>Logs a call as a non-resource request whose verb is the gRPC method, such as <c>put</c>.</summary>
    public static void LogEtcdCall(this AuditLog audit, AuditedCall call)
    {
        var path = call.Http.Request.Path.ToString();
        var access = AccessRequest.ForPath(Path.GetFileName(path).ToLowerInvariant(), path);
        var caller = AuditLog.UserOf(call.Http.Connection.ClientCertificate);
        if (audit.Begin(caller, access, AuditOrigin.Of(call.Http, "etcd")) is not { } record) return;
        var keys = call.Keys.Take(KeyCountMax + 1).ToList();
        if (keys.Count > KeyCountMax) record.Annotate("audit.k8s.io/truncated", "true");
        if (keys.Count > 0) record.Annotate("controlplane.dev/keys", string.Join('\n', keys));
        record.Complete(200, call.Error is { } code ? new(500, code, $"gRPC status {code}") : null);
    }
}
