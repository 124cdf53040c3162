using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy.Messages;
using ControlPlane.IngressProxy.Traffic;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy;

/// <summary>Counts and logs each request once: when it ends, or when its visitor leaves. Thread-safe.</summary>
internal sealed class RequestRecorder(TrafficMeter traffic, AppRecorder apps, TimeProvider time)
{
    // A client that only closes its sending side does so right after its request, and still reads the response.
    private static readonly TimeSpan HalfCloseWindow = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Call it when a client sends a FIN while the pod has not responded. The request is recorded at once, because a
    /// pod that hangs would delay that by <see cref="ProxyLimits.IdleTimeout"/>.
    /// </summary>
    public void OnInputClosed(HttpContext context, ProxiedRequest request)
    {
        request.InputClosedAfter = time.GetElapsedTime(request.StartedAt);
        if (request.InputClosedAfter >= HalfCloseWindow) RecordDeparture(context, request);
    }

    public void OnEnded(HttpContext context, ProxiedRequest request)
    {
        if (request.IsRecorded) return;
        if (request.HasClientLeft)
        {
            RecordDeparture(context, request);
            return;
        }

        var elapsed = time.GetElapsedTime(request.StartedAt);
        var status = context.Response.StatusCode;
        Count(request, status, request.Upgrade is null ? elapsed : null, isAbandoned: false);
        var isFailure = request.Failure is not null;
        if (request.App is not { } app || !(isFailure || app.LogsAllRequests)) return;
        apps.Log(app, RequestLogLine.Of(context, request, status, elapsed, request.Failure), isFailure);
    }

    private void RecordDeparture(HttpContext context, ProxiedRequest request)
    {
        request.IsRecorded = true;
        var waited = request.InputClosedAfter ?? time.GetElapsedTime(request.StartedAt);
        var isAbandoned = waited >= ServiceTraffic.LongWait && !LongPolls.Matches(context.Request);
        Count(request, TrafficMeter.ClientClosed, isAbandoned ? waited : null, isAbandoned);
        if (request.App is not { } app || !(isAbandoned || app.LogsAllRequests)) return;
        const string Cause = "the visitor left before the response";
        apps.Log(app, RequestLogLine.Of(context, request, TrafficMeter.ClientClosed, waited, Cause), isAbandoned);
    }

    private void Count(ProxiedRequest request, int status, TimeSpan? latency, bool isAbandoned)
    {
        if (request.ServiceUid is not { } service) return;
        traffic.Record(service, status, latency, isAbandoned);
        if (request.App is not null) apps.Count(request.App, status, latency, isAbandoned);
    }
}
