using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Globalization;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Telemetry;
using Microsoft.AspNetCore.Http;
using Label = System.Collections.Generic.KeyValuePair<string, object?>;

namespace ControlPlane.ApiServer.Filters;

/// <summary>Measures and traces requests. Label values come from fixed sets, never from the client.</summary>
internal sealed class RequestTelemetry(MetricsPage page, ResourceRegistry builtIn)
{
    private const string Other = "other";

    private static readonly ConcurrentDictionary<int, string> Codes = new();

    private readonly Counter<long> _byVerb =
        page.Meter.CreateCounter<long>("controlplane_requests_total", null, "Requests by verb and status code.");

    private readonly Counter<long> _byResource =
        page.Meter.CreateCounter<long>("apiserver_request_total", null, "Requests by verb, resource and status code.");

    private readonly Histogram<double> _durations = page.Meter.CreateHistogram<double>(
        "apiserver_request_duration_seconds", null, "The latency of requests other than streams.");

    /// <summary>Starts the span of an authorized request, in the client's trace if it sent one.</summary>
    /// <returns>Null if tracing is off, and for streams, probes and the routine requests of agents.</returns>
    public static Activity? StartSpan(HttpContext http, RequestInfo info, Caller caller)
    {
        if (!WriteTraces.Source.HasListeners() || !info.IsResource || info.IsLongRunning || caller.IsIn(Caller.Nodes))
        {
            return null;
        }

        _ = ActivityContext.TryParse(http.Request.Headers.TraceParent, null, isRemote: true, out var parent);
        return WriteTraces.Source.StartActivity($"{info.Verb} {info.Access.ResourcePath}", ActivityKind.Server, parent)
            ?.SetTag("http.request.method", http.Request.Method).SetTag("url.path", info.Path)
            .SetTag("user.name", caller.Name);
    }

    /// <param name="span">The result of <see cref="StartSpan"/>, which this ends.</param>
    public void Complete(HttpContext http, RequestInfo info, TimeSpan duration, Activity? span)
    {
        var status = http.Response.StatusCode;
        if (status >= 500) span?.SetStatus(ActivityStatusCode.Error);
        span?.SetTag("http.response.status_code", status).Dispose();

        var method = http.Request.Method is var sent and ("GET" or "HEAD" or "POST" or "PUT" or "PATCH" or "DELETE")
            ? sent : Other;
        var code = new Label("code", Codes.GetOrAdd(status, static one => one.ToString(CultureInfo.InvariantCulture)));
        var resourceVerb = info.Verb is "" ? Other : info.Verb;
        _byVerb.Add(1, code, new("verb", info.IsResource ? resourceVerb : method));

        // Anyone can cause a 401, so those do not use up series.
        var plural = "";
        if (info.IsResource && status != 401)
        {
            plural = builtIn.TryFind(info.Group, info.Version, info.Resource, out var known) ? known.Plural : Other;
        }

        var resource = new Label("resource", plural);
        var verb = new Label("verb", info.Verb switch { "list" => "LIST", "watch" => "WATCH", _ => method });
        _byResource.Add(1, code, resource, verb);
        // The routes of our own include agent streams and file transfers.
        if (info.IsResource && !info.IsLongRunning) _durations.Record(duration.TotalSeconds, resource, verb);
    }
}
