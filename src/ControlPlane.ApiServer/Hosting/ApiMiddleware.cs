using System.Diagnostics;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Filters;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Images;
using ControlPlane.ApiServer.Limits;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>
/// Runs the stages of every request in order: authenticate, impersonate, audit, authorize, limit, route. The only
/// place where exceptions are converted to responses.
/// </summary>
internal sealed partial class ApiMiddleware(
    CorsPolicy origins,
    Authenticator authenticator,
    AuthorizationFilter authorization,
    RequestLimits limits,
    StreamLimiter streams,
    RequestRouter router,
    ResponseWriter responses,
    RequestTelemetry telemetry,
    AuditLog? audit,
    ILogger logger)
{
    /// <param name="next">Serves the live streams and the agent streams.</param>
    public async Task InvokeAsync(HttpContext http, RequestDelegate next)
    {
        var started = Stopwatch.GetTimestamp();
        var info = RequestInfo.Of(http.Request);
        var caller = Caller.Anonymous;
        AuditRecord? record = null;
        Activity? span = null;
        ApiStatus? error = null;
        try
        {
            if (origins.TryHandlePreflight(http)) return;
            var authenticated = caller = await authenticator.AuthenticateAsync(http, info.IsLongRunning);
            if (!HeaderBudget.TryAssign(http, authenticated)) return;
            using var guard = authorization.GuardFor(http, info);
            caller = authorization.Impersonate(http, info, caller, guard);
            http.SetCaller(caller);
            if (!ReferenceEquals(caller, authenticated)) http.Items[AuditOrigin.ImpersonatorItem] = authenticated;
            record = BeginAudit(http, info, caller)?.SetDecision(false);
            authorization.Authorize(http, info, caller, guard);
            if (record is not null) AuditRecord.Current = record.SetDecision(true);
            span = RequestTelemetry.StartSpan(http, info, caller);
            using var slot = info.IsLongRunning ? AcquireSlot(http, caller) : null;
            if (!IsLimited(info)) await router.RouteAsync(http, info, caller, next);
            else await limits.ServeAsync(http, caller, () => router.RouteAsync(http, info, caller, next));
        }
        catch (Exception exception)
        {
            // Authentication or impersonation may have failed before the record began.
            record ??= BeginAudit(http, info, caller);
            error = await WriteErrorAsync(http, exception);
        }
        finally
        {
            var code = http.Response.StatusCode;
            var duration = Stopwatch.GetElapsedTime(started);
            record?.Complete(code, error);
            LogRequest(logger, info.Verb, http.Request.Path, caller.Name, code, duration.TotalMilliseconds);
            telemetry.Complete(http, info, duration, span);
        }
    }

    private IDisposable? AcquireSlot(HttpContext http, Caller caller)
    {
        try
        {
            return streams.Acquire(caller, http.Connection.RemoteIpAddress);
        }
        catch (ApiException) when (HttpProtocol.IsHttp11(http.Request.Protocol))
        {
            // A client that leaks streams would leak this connection instead.
            http.Response.Headers.Connection = "close";
            throw;
        }
    }

    private AuditRecord? BeginAudit(HttpContext http, RequestInfo info, Caller caller)
    {
        if (audit is null) return null;
        return RegistryRoute.Of(http.Request) is { } route
            ? audit.Begin(http, caller, route.Access, "registry", false)
            : audit.Begin(http, caller, info.Access, null, info.IsLongRunning, info.Version);
    }

    // Streams, health checks, metrics and cluster administration bypass the concurrency limit and the request timeout.
    private static bool IsLimited(RequestInfo info) => !info.IsLongRunning
        && (info.IsResource || info.Path is PodReports.Path or UsageHistoryReport.Path or ServiceTraffic.Path
            || !ServerEndpoint.Serves(info.Path));

    private async Task<ApiStatus?> WriteErrorAsync(HttpContext http, Exception exception)
    {
        if (IsDisconnect(http, exception))
        {
            // 499 is only recorded in metrics.
            if (!http.Response.HasStarted) http.Response.StatusCode = 499;
            return null;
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
            OutOfMemoryException => ApiErrors.ServiceUnavailable("the server has too little memory for this request;"
                + " the outcome of a write is unknown; list by pages, or give the server more memory").Status,
            _ => Unexpected(http, exception),
        };
        if (http.Response.HasStarted)
        {
            // The response has started, so aborting the connection is the only way to signal that it is incomplete.
            http.Abort();
            return status;
        }

        await responses.WriteAsync(http, status);
        return status;
    }

    private static bool IsDisconnect(HttpContext http, Exception exception) => exception switch
    {
        ConnectionResetException or ConnectionAbortedException => true,
        OperationCanceledException or BadHttpRequestException => http.RequestAborted.IsCancellationRequested,
        IOException => http.RequestAborted.IsCancellationRequested || IsBodyAborted(http.Request),
        _ => false,
    };

    // When an HTTP/2 stream is reset, a read of its body can fail before RequestAborted is canceled.
    private static bool IsBodyAborted(HttpRequest request)
    {
        try
        {
            if (request.BodyReader.TryRead(out var read)) request.BodyReader.AdvanceTo(read.Buffer.Start);
            return false;
        }
        catch (Exception failure)
        {
            return failure is IOException and not BadHttpRequestException;
        }
    }

    private ApiStatus Unexpected(HttpContext http, Exception exception)
    {
        LogUnexpected(logger, exception, http.Request.Method, http.Request.Path, http.TraceIdentifier);
        return ApiErrors.Internal("an error on the server has prevented the request from succeeding; the server's log"
            + $" has it under {http.TraceIdentifier}").Status;
    }

    [LoggerMessage(Level = LogLevel.Debug, Message = "{Verb} {Path} by {User}: {Code} in {Milliseconds:0.0} ms")]
    private static partial void LogRequest(
        ILogger logger, string verb, PathString path, string user, int code, double milliseconds);

    [LoggerMessage(Level = LogLevel.Error, Message = "{Method} {Path} failed unexpectedly (request {Request})")]
    private static partial void LogUnexpected(
        ILogger logger, Exception exception, string method, PathString path, string request);
}
