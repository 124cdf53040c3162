using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Agents;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Definitions;
using ControlPlane.ApiServer.Discovery;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Limits;
using ControlPlane.ApiServer.Sessions;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>
/// Authenticates, authorizes and routes every request. The only place where exceptions are converted to responses.
/// </summary>
internal sealed partial class ApiMiddleware(
    Authenticator authenticator,
    IAuthorizer authorizer,
    CorsPolicy origins,
    ServedKinds kinds,
    ResourceEndpoint resources,
    ReportEndpoint reports,
    DiscoveryEndpoint discovery,
    ServerEndpoint server,
    ResponseWriter responses,
    RequestLimits limits,
    RequestCounters counters,
    ILogger logger)
{
    /// <param name="next">Serves the live streams and the agent streams.</param>
    public async Task InvokeAsync(HttpContext http, RequestDelegate next)
    {
        var verb = http.Request.Method;
        try
        {
            if (origins.TryHandlePreflight(http)) return;
            var caller = authenticator.Authenticate(http);
            http.SetCaller(caller);
            RejectImpersonation(http.Request);
            var path = http.Request.Path.Value ?? "/";
            if (await TargetOfAsync(path, http.RequestAborted) is { } target)
            {
                verb = ResourceEndpoint.VerbOf(http.Request, target);
                Authorize(
                    caller,
                    new AccessRequest(
                        verb, target.Resource.Group, target.Resource.Plural, target.Subresource,
                        target.Namespace ?? (target.Resource.Plural == "namespaces" ? target.Name : null), target.Name,
                        ""),
                    target.Resource);
                if (target.IsConnection || target.IsProxy || http.WebSockets.IsWebSocketRequest)
                {
                    origins.RequireAllowedBrowser(http);
                }

                if (IsStream(target, verb)) await resources.ServeAsync(http, target, verb, caller);
                else await limits.ServeAsync(http, caller, () => resources.ServeAsync(http, target, verb, caller));
                return;
            }

            if (path == PodReports.Path)
            {
                Authorize(caller, ReportEndpoint.Access, null);
                origins.RequireAllowedOrigin(http);
                await limits.ServeAsync(http, caller, () => reports.ServeAsync(http, caller));
                return;
            }

            Authorize(caller, AccessRequest.ForPath(http.Request.Method.ToLowerInvariant(), path), null);
            origins.Require(http, path);
            if (path.StartsWith("/hubs/", StringComparison.Ordinal) || AgentStreamEndpoint.Serves(path)
                || AgentSessions.Serves(path))
            {
                await next(http);
            }

            // Health checks and snapshot downloads bypass the concurrency limit and the request timeout.
            else if (await server.TryServeAsync(http, path)) return;
            else await limits.ServeAsync(http, caller, async () =>
            {
                if (!await discovery.TryServeAsync(http, path)) await RespondNotFoundAsync(http, path);
            });
        }
        catch (Exception exception)
        {
            await WriteErrorAsync(http, exception);
        }
        finally
        {
            counters.Count(verb, http.Response.StatusCode);
        }
    }

    // Built-in resources need no store access. An unknown resource may have just been defined through another server,
    // so retry after a linearizable read.
    private async ValueTask<RequestTarget?> TargetOfAsync(string path, CancellationToken cancellationToken)
    {
        if (RequestTarget.Parse(path, kinds.BuiltIn) is { } target) return target;
        if (!RequestTarget.MayBeCustom(path)) return null;
        return RequestTarget.Parse(path, kinds.Latest)
            ?? RequestTarget.Parse(path, await kinds.ReadAsync(cancellationToken));
    }

    private static bool IsStream(RequestTarget target, string verb) =>
        verb == "watch" || target.Subresource == "log" || target.IsConnection || target.IsProxy;

    // Ignoring the headers would run the request with the caller's own permissions, which it meant to drop.
    private static void RejectImpersonation(HttpRequest request)
    {
        foreach (var header in request.Headers)
        {
            if (!header.Key.StartsWith("Impersonate-", StringComparison.OrdinalIgnoreCase)) continue;
            throw ApiErrors.ForbiddenPath("this server cannot act for another user yet; send the request without --as"
                + $" and --as-group (header {header.Key})");
        }
    }

    private void Authorize(Caller caller, in AccessRequest request, ResourceDescriptor? resource)
    {
        if (authorizer.Allows(caller, request)) return;
        // Anonymous callers get 401 instead of 403.
        if (caller.IsAnonymous) throw ApiErrors.Unauthorized();
        var denial = request.DenialFor(caller);
        throw resource is null ? ApiErrors.ForbiddenPath(denial) : ApiErrors.Forbidden(resource, request.Name, denial);
    }

    private async Task WriteErrorAsync(HttpContext http, Exception exception)
    {
        if (exception is ConnectionResetException or ConnectionAbortedException
            || (exception is OperationCanceledException && http.RequestAborted.IsCancellationRequested))
        {
            // The client disconnected. 499 is only recorded in metrics.
            if (!http.Response.HasStarted) http.Response.StatusCode = 499;
            return;
        }

        var status = exception switch
        {
            ApiException rejection => rejection.Status,
            StoreUnavailableException unavailable => ApiErrors.ServiceUnavailable(unavailable.Message).Status,
            FormatException invalid when http.Request.Path.StartsWithSegments("/controlplane") =>
                ApiErrors.BadRequest(invalid.Message).Status,
            BadHttpRequestException { StatusCode: StatusCodes.Status413PayloadTooLarge } =>
                ApiErrors.TooLarge($"Request entity too large: limit is {RequestBody.SizeMax}").Status,
            BadHttpRequestException bad => ApiErrors.BadRequest(bad.Message).Status,
            OperationCanceledException =>
                ApiErrors.Timeout("the server is stopping or the request took too long; the outcome of a"
                    + " write is unknown").Status,
            _ => Unexpected(http, exception),
        };
        if (http.Response.HasStarted)
        {
            // The response has started, so aborting the connection is the only way to signal that it is incomplete.
            http.Abort();
            return;
        }

        await responses.WriteAsync(http, status);
    }

    private ApiStatus Unexpected(HttpContext http, Exception exception)
    {
        LogUnexpected(logger, exception, http.Request.Method, http.Request.Path, http.TraceIdentifier);
        return ApiErrors.Internal("an error on the server has prevented the request from succeeding; the server's log"
            + $" has it under {http.TraceIdentifier}").Status;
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

    [LoggerMessage(Level = LogLevel.Error, Message = "{Method} {Path} failed unexpectedly (request {Request})")]
    private static partial void LogUnexpected(
        ILogger logger, Exception exception, string method, PathString path, string request);
}
