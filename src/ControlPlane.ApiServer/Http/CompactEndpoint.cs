using System.Buffers;
using ControlPlane.ApiServer.Compact;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Watches;
using ControlPlane.Store;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Serves the authorized lists and watches that are a <see cref="CompactQuery"/> (ADR 116).</summary>
internal sealed class CompactEndpoint(PipelineContext context, CancellationToken stopping)
{
    private readonly Lazy<(CompactQuery Query, CompactFeed Feed)[]> _feeds = new(() =>
    [
        Create(context, CompactQuery.Nodes, NetworkFields.OfNode),
        Create(context, CompactQuery.Services, NetworkFields.OfService),
        Create(context, CompactQuery.LoadBalancers, NetworkFields.OfService),
        Create(context, CompactQuery.EndpointSlices, NetworkFields.OfSlice),
        Create(context, CompactQuery.PolicyPeers, NetworkFields.OfPod),
    ]);

    /// <returns>Null if the request needs an ordinary list or watch.</returns>
    public Task? TryServe(HttpContext http, RequestTarget target, string verb)
    {
        var request = http.Request;
        if (verb is not ("list" or "watch") || !request.Flag(CompactQuery.Parameter)
            || target is not { Namespace: null, Name: null } || request.Text("continue") != "")
        {
            return null;
        }

        var (_, feed) = Array.Find(_feeds.Value, one => one.Query.Resource.Kind == target.Resource.Kind
            && (one.Query.Query.LabelSelector ?? "") == request.Text("labelSelector")
            && (one.Query.Query.FieldSelector ?? "") == request.Text("fieldSelector"));
        return (feed, verb, request.Revision()) switch
        {
            (not null, "list", null) => ListAsync(http, feed),
            (not null, "watch", > 0 and { } after) => WatchAsync(http, feed, after),
            _ => null,
        };
    }

    private static (CompactQuery, CompactFeed) Create(
        PipelineContext context, CompactQuery query, Func<Record, Record> reduce) => (query,
        new(new CompactTable(Selection.Of(query.Resource, query.Query), reduce, context.Values), context.Store,
            context.Time));

    private static async Task ListAsync(HttpContext http, CompactFeed feed)
    {
        var parts = await feed.ListAsync(http.RequestAborted);
        await StartAsync(http);
        foreach (var part in parts)
        {
            http.Response.BodyWriter.Write(part);
            await http.Response.BodyWriter.SendWhenFullAsync(http.RequestAborted);
        }
    }

    private static Task StartAsync(HttpContext http)
    {
        http.Response.ContentType = "application/json";
        http.Response.Headers.ContentEncoding = "gzip";
        return http.Response.StartAsync(http.RequestAborted);
    }

    private async Task WatchAsync(HttpContext http, CompactFeed feed, long after)
    {
        var stale = context.Staleness.RequireCurrent();
        using var timeout = new CancellationTokenSource(WatchEndpoint.DurationOf(http.Request), context.Time);
        using var ending =
            CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, stopping, stale, timeout.Token);
        try
        {
            await feed.WatchAsync(after, http.Request.Flag("deltas"), async bytes =>
            {
                if (!http.Response.HasStarted) await StartAsync(http);
                var output = http.Response.BodyWriter;
                await (bytes is [] ? output.SendAsync(ending.Token) : output.WriteChunkedAsync(bytes, ending.Token));
            }, ending.Token);
        }
        catch (OperationCanceledException) when (ending.IsCancellationRequested)
        {
            // Timeout, disconnect, shutdown or staleness.
        }
    }
}
