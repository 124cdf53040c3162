using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Agents;
using ControlPlane.ApiServer.Aggregation;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Definitions;
using ControlPlane.ApiServer.Discovery;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Identities;
using ControlPlane.ApiServer.Sessions;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>Passes an authorized request to its endpoint.</summary>
internal sealed class RequestRouter(
    CorsPolicy origins,
    PublicAddresses addresses,
    ServedKinds kinds,
    AggregationProxy aggregated,
    ResourceEndpoint resources,
    TokenReviewEndpoint tokenReviews,
    ReportEndpoint reports,
    UsageHistoryEndpoint usageHistory,
    LogHistoryEndpoint logHistory,
    JobResultsEndpoint jobResults,
    TaskFilesEndpoint taskFiles,
    TrafficEndpoint traffic,
    BackupHistoryEndpoint backupHistories,
    DiscoveryEndpoint discovery,
    ServerEndpoint server)
{
    /// <param name="caller">The user after impersonation.</param>
    /// <param name="next">Serves the live streams and the agent streams.</param>
    public Task RouteAsync(HttpContext http, RequestInfo info, Caller caller, RequestDelegate next)
    {
        if (http.Request.Headers.ContainsKey(ServerListHeaders.Request) && caller.Name != Caller.Anonymous.Name)
        {
            addresses.AddHeader(http.Response);
        }

        if (aggregated.Find(info) is { } service)
        {
            // A backend can give any request the effect of an exec.
            origins.RequireAllowedBrowser(http);
            return aggregated.ServeAsync(http, service, caller);
        }

        if (info.IsResource)
        {
            return RequestTarget.Find(info, kinds.BuiltIn) is { } target
                ? ServeResourceAsync(http, info, target, caller)
                : ServeCustomAsync(http, info, caller);
        }

        if (info.Path == PodReports.Path)
        {
            origins.RequireAllowedOrigin(http);
            return reports.ServeAsync(http, caller);
        }

        if (info.Path == UsageHistoryReport.Path)
        {
            origins.RequireAllowedOrigin(http);
            return usageHistory.ServeAsync(http);
        }

        if (info.Path == HistoryQuery.Path)
        {
            origins.RequireAllowedOrigin(http);
            return logHistory.ServeAsync(http);
        }

        if (info.Path is TaskResult.Path or TaskSource.Path)
        {
            origins.RequireAllowedOrigin(http);
            return info.Path == TaskResult.Path ? jobResults.ServeAsync(http) : taskFiles.ServeAsync(http, caller);
        }

        if (info.Path == ServiceTraffic.Path)
        {
            origins.RequireAllowedOrigin(http);
            return traffic.ServeAsync(http);
        }

        if (info.Path == BackupHistoryList.Path)
        {
            origins.RequireAllowedOrigin(http);
            return backupHistories.ServeAsync(http);
        }

        if (ServerRoutes.IsRegistry(info.Path))
        {
            origins.RequireAllowedOrigin(http);
            return next(http);
        }

        origins.Require(http, info.Path);
        return info.Path.StartsWith("/hubs/", StringComparison.Ordinal) || AgentStreamEndpoint.Serves(info.Path)
            || AgentSessions.Serves(info.Path) || RelayEndpoint.Serves(info.Path) || info.Path == ServerRoutes.Problems
            ? next(http)
            : ServePathAsync(http, info.Path);
    }

    private Task ServeResourceAsync(HttpContext http, RequestInfo info, RequestTarget target, Caller caller)
    {
        if (target.IsConnection || target.IsProxy || http.WebSockets.IsWebSocketRequest)
        {
            origins.RequireAllowedBrowser(http);
        }

        return TokenReviewEndpoint.Serves(target, info.Verb)
            ? tokenReviews.ServeAsync(http, target)
            : resources.ServeAsync(http, target, info.Verb, caller);
    }

    // An unknown resource may have just been defined through another server, so retry after a linearizable read.
    private async Task ServeCustomAsync(HttpContext http, RequestInfo info, Caller caller)
    {
        var target = info.Group.Length == 0 || ResourceFacts.HasGroup(info.Group) ? null
            : RequestTarget.Find(info, kinds.Latest)
                ?? RequestTarget.Find(info, await kinds.ReadAsync(http.RequestAborted));
        if (target is { } found) await ServeResourceAsync(http, info, found, caller);
        else await RespondNotFoundAsync(http, info.Path);
    }

    private async Task ServePathAsync(HttpContext http, string path)
    {
        if (await server.TryServeAsync(http, path) || await discovery.TryServeAsync(http, path)) return;
        await RespondNotFoundAsync(http, path);
    }

    // As in Kubernetes, respond with a Status inside a served group and with plain text elsewhere.
    private async Task RespondNotFoundAsync(HttpContext http, string path)
    {
        var parts = path.Split('/', StringSplitOptions.RemoveEmptyEntries);
        if (parts is ["api", ..]
            || (parts is ["apis", var group, _, ..] && kinds.Latest.All.Any(resource => resource.Group == group)))
        {
            throw ApiErrors.NotServed();
        }

        http.Response.StatusCode = StatusCodes.Status404NotFound;
        http.Response.ContentType = "text/plain; charset=utf-8";
        await http.Response.WriteAsync("404 page not found\n", http.RequestAborted);
    }
}
