using System.IO.Pipelines;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Conversion;
using ControlPlane.ApiServer.Formats;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Serves watches over HTTP or WebSocket. A watch ends when it times out, the client disconnects, its revision is
/// compacted, or the server stops or becomes stale.
/// </summary>
internal sealed class WatchEndpoint(ApiPipeline pipeline, ResponseWriter responses, CancellationToken stopping)
{
    // A longer query can hold selectors that would delay the other watchers.
    private const int BroadcastQueryLengthMax = 2048;

    // Each term of a field selector searches the whole object.
    private const int BroadcastFieldTermsMax = 4;

    // Without timeoutSeconds a watch lasts 30 to 60 minutes, with jitter so that clients do not reconnect at once.
    private static readonly TimeSpan DurationMin = TimeSpan.FromMinutes(30);

    private readonly LastChanges _lastChanges = new(pipeline.Context.Store, pipeline.Context.Values);

    /// <param name="authorize">Called before changes and bookmarks are sent. Its error ends the watch.</param>
    public async Task ServeAsync(
        HttpContext http, Selection selection, CancellationToken cancellationToken, Func<ValueTask>? authorize = null)
    {
        var request = http.Request;
        request.ValidateWatch();
        var revision = request.Revision();
        var form = Negotiate(request, selection.Resource);
        var frames = new WatchFrames(selection.Resource, form, pipeline.Context.Time);
        var start = new WatchStart(revision, request.Text("sendInitialEvents"), request.Flag("allowWatchBookmarks"));

        var stale = pipeline.Context.Staleness.RequireCurrent();
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, stopping, stale);
        await using var timeout = pipeline.Context.Time.CreateTimer(
            static state => ((CancellationTokenSource)state!).Cancel(), ending, DurationOf(request),
            Timeout.InfiniteTimeSpan);
        var snapshot = start.NeedsSnapshot
            ? await pipeline.ListAsync(new ListRequest(selection, start.Freshness), ending.Token)
            : null;
        using var cursor = await pipeline.WatchAsync(
            selection, snapshot?.Revision ?? revision
                ?? (await pipeline.Context.Store.ReadAsync(ending.Token)).Revision.Value, ending.Token,
            isConverted: true);
        // An agent would kill a marked pod without a grace period, and then ask to delete it.
        if (NodeScope.Of(http.Caller()) is null) cursor.RemovalClock = pipeline.Context.Time;
        if (cursor.NeedsHistory && http.Caller().IsIn(Caller.Nodes))
        {
            cursor.SkipTo(await _lastChanges.SkipAsync(selection, cursor.Revision, ending.Token));
        }

        if (http.WebSockets.IsWebSocketRequest)
        {
            await WebSocketBody.ServeAsync(http, WebSocketBody.OfferedProtocols(http).FirstOrDefault(),
                form.Media == MediaKind.Protobuf ? MessageFraming.LengthPrefixed : MessageFraming.Lines,
                SendAsync, ending.Token);
            return;
        }

        http.Response.ContentType = form.Media == MediaKind.Protobuf
            ? "application/vnd.kubernetes.protobuf;stream=watch"
            : "application/json";
        http.Response.Headers.CacheControl = "no-cache, private";
        await http.Response.StartAsync(ending.Token);
        try
        {
            await SendAsync(http.Response.BodyWriter, ending.Token);
        }
        catch (OperationCanceledException) when (ending.IsCancellationRequested)
        {
            // Timeout, disconnect, shutdown or staleness. As in Kubernetes, the stream ends without an error event.
            return;
        }

        async Task SendAsync(PipeWriter output, CancellationToken token)
        {
            if (snapshot is not null) await SendSnapshotAsync(output, frames, snapshot, selection, start, token);
            // A watch can last an hour, so release the initial list.
            snapshot = null;
            await output.SendAsync(token);
            var sender = new WatchSender(output, frames, cursor, pipeline.Context.Time, token)
            {
                AllowsBookmarks = start.AllowsBookmarks,
                AllowsBroadcast = authorize is null && cursor.Selection.Redaction is null
                    && AllowsBroadcast(http, cursor.Selection.Resource, frames),
                Prepare = changes => PrepareAsync(cursor, changes, authorize, token),
            };
            await sender.RunAsync();
        }
    }

    private ResponseFormat Negotiate(HttpRequest request, ResourceDescriptor resource)
    {
        var form = Negotiation.Choose(
            request, isList: true, isWatch: true, allowsShapes: true,
            media => responses.CanEncode(media, resource, isList: false));
        var isPartial = form.Shape == ResponseShape.PartialObjectMetadataList;
        return form with { Shape = isPartial ? ResponseShape.PartialObjectMetadata : form.Shape, IsPretty = false };
    }

    private static async Task SendSnapshotAsync(
        PipeWriter output,
        WatchFrames frames,
        ListPage snapshot,
        Selection selection,
        WatchStart start,
        CancellationToken cancellationToken)
    {
        foreach (var record in snapshot.Records)
        {
            await frames.WriteAsync(
                output, WatchEventType.Added, new EncodingCache(StoredObjects.ToObject(selection.Resource, record)),
                record.Modified.Value, cancellationToken);
        }

        if (start.EndsSnapshotWithBookmark) frames.WriteBookmark(output, snapshot.Revision, isSnapshotEnd: true);
    }

    private async ValueTask PrepareAsync(
        WatchCursor cursor, List<SelectedChange> changes, Func<ValueTask>? authorize, CancellationToken token)
    {
        if (authorize is not null) await authorize();
        await pipeline.ConvertAsync(cursor, changes, token);
    }

    /// <summary>Returns whether the watcher needs no work of its own for each event (ADR 197).</summary>
    private static bool AllowsBroadcast(HttpContext http, ResourceDescriptor resource, WatchFrames frames) =>
        frames.AreShareable
        && !http.WebSockets.IsWebSocketRequest
        && !VersionConversion.NeedsConversion(resource)
        && !ConversionWebhooks.Apply(resource)
        && http.Request.Query["fieldSelector"].ToString().AsSpan().Count(',') < BroadcastFieldTermsMax
        && http.Request.QueryString.Value is not { Length: > BroadcastQueryLengthMax };

    public static TimeSpan DurationOf(HttpRequest request)
    {
        if (request.Number("timeoutSeconds") is > 0 and { } seconds)
        {
            return Saturating.TimerWait(Saturating.Seconds(seconds));
        }

        return DurationMin * (1 + Random.Shared.NextDouble());
    }

    /// <summary>Where a watch starts: with the current state, or after a revision.</summary>
    private readonly record struct WatchStart(long? Revision, string SendInitialEvents, bool AllowsBookmarks)
    {
        private bool IsListStream => SendInitialEvents is "true" or "1";

        /// <summary>
        /// Without a revision, or with 0, a watch starts with the current state unless <c>sendInitialEvents</c>
        /// disables that.
        /// </summary>
        public bool NeedsSnapshot => IsListStream || (Revision is null or 0 && SendInitialEvents.Length == 0);

        public bool EndsSnapshotWithBookmark => IsListStream && AllowsBookmarks;

        public Freshness Freshness => Revision switch
        {
            null => Freshness.Consistent,
            0 => Freshness.Any,
            { } revision => Freshness.NotOlderThan(revision),
        };
    }
}
