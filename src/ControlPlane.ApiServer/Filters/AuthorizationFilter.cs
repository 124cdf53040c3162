using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Sessions;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Filters;

/// <summary>The impersonation and authorization stages of a request.</summary>
internal sealed class AuthorizationFilter(ClusterAuthorizer authorizer)
{
    /// <summary>Returns a guard that aborts a stream when it loses a permission, or null for other requests.</summary>
    public AccessGuard? GuardFor(HttpContext http, RequestInfo info) =>
        info.IsLongRunning ? new(authorizer, http.Abort) : null;

    /// <summary>Returns the user that the request runs as.</summary>
    /// <exception cref="ApiException">400 for invalid headers; 403 if the caller may not impersonate.</exception>
    public Caller Impersonate(HttpContext http, RequestInfo info, Caller caller, AccessGuard? guard)
    {
        if (Impersonation.Extract(http.Request.Headers) is not { } wanted) return caller;
        foreach (var permission in wanted.Permissions) Require(caller, permission, guard);
        if (info.Path == ServerRoutes.DashboardLinks && !caller.IsIn(Caller.Masters))
        {
            throw ApiErrors.ForbiddenPath("only administrators may get a dashboard link for another user, because the"
                + " session would outlive the permission to impersonate; send the request without --as");
        }

        return wanted.ApplyTo(caller);
    }

    /// <exception cref="ApiException">403 if the request is denied, or 401 if the caller is also anonymous.</exception>
    public void Authorize(HttpContext http, RequestInfo info, Caller caller, AccessGuard? guard)
    {
        // A kubelet's own port needs only nodes/metrics. Agents have no port, so the proxy accepts that too.
        if (IsNodeMetrics(info) && authorizer.Allows(caller, info.Access with { Subresource = "metrics" })) return;
        var access = info.Path switch
        {
            PodReports.Path => ReportEndpoint.Access,
            UsageHistoryReport.Path => UsageHistoryEndpoint.AccessOf(http.Request),
            HistoryQuery.Path => LogHistoryEndpoint.AccessOf(http.Request),
            BackupHistoryList.Path => BackupHistoryEndpoint.AccessOf(http.Request),
            TaskSource.Path when NodeScope.Of(caller) is not null => ReportEndpoint.Access,
            TaskResult.Path or TaskSource.Path => JobResultsEndpoint.AccessOf(http.Request),
            ServiceTraffic.Path => TrafficEndpoint.AccessOf(http.Request),
            _ when NodeRestriction.IsForPod(caller, info.Verb, info.Group, info.Resource, http.Request) =>
                info.Access with { Verb = "get" },
            _ => info.Access,
        };
        Require(caller, access, guard);
    }

    // A name with a colon selects another port of the node.
    private static bool IsNodeMetrics(RequestInfo info) =>
        info is { Subresource: "proxy", Verb: "get", Name: { } node } && !node.Contains(':')
        && info.Path.StartsWith($"/api/v1/nodes/{node}/proxy/metrics", StringComparison.Ordinal);

    private void Require(Caller caller, in AccessRequest request, AccessGuard? guard)
    {
        if (guard is null) authorizer.Require(caller, request);
        else guard.Require(caller, request);
    }
}
