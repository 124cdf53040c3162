using System.IO.Pipelines;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Quantities;
using ControlPlane.ApiServer.Authentication;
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
    private const int ChangesPerRead = 256;

    // Kubernetes' interval. A client that resumes is at most a minute of history behind.
    private static readonly TimeSpan BookmarkInterval = TimeSpan.FromMinutes(1);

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
        var form = Negotiation.Choose(
            request, isList: true, isWatch: true, allowsShapes: true,
            media => responses.CanEncode(media, selection.Resource, isList: false)) with
        { IsPretty = false };
        if (form.Shape == ResponseShape.PartialObjectMetadataList)
        {
            form = form with { Shape = ResponseShape.PartialObjectMetadata };
        }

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
            await FollowAsync(output, frames, cursor, start.AllowsBookmarks, authorize, token);
        }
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

    private async Task FollowAsync(
        PipeWriter output,
        WatchFrames frames,
        WatchCursor cursor,
        bool allowsBookmarks,
        Func<ValueTask>? authorize,
        CancellationToken cancellationToken)
    {
        await using var cancelled = cancellationToken.UnsafeRegister(
            static state => ((WatchCursor)state!).Wake(), cursor);
        var time = pipeline.Context.Time;
        await using var ticker = allowsBookmarks
            ? time.CreateTimer(static state => ((WatchCursor)state!).Wake(), cursor, BookmarkInterval, BookmarkInterval)
            : null;
        var bookmarked = time.GetTimestamp();
        var changes = new List<SelectedChange>();
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                cursor.Read(changes, ChangesPerRead);
                if (authorize is not null) await authorize();
                await pipeline.ConvertAsync(cursor, changes, cancellationToken);
            }
            catch (ApiException exception)
            {
                frames.WriteError(output, exception.Status);
                await output.SendAsync(cancellationToken);
                return;
            }

            for (var i = 0; i < changes.Count; i++)
            {
                var change = changes[i];
                var forms = changes[i].Encodings;
                // A slow reader can block here for a long time, so release the changes already sent.
                changes[i] = default;
                await frames.WriteAsync(output, change.Type, forms, change.Revision, cancellationToken);
            }

            if (allowsBookmarks && time.GetElapsedTime(bookmarked) >= BookmarkInterval)
            {
                bookmarked = time.GetTimestamp();
                frames.WriteBookmark(output, cursor.Revision, isSnapshotEnd: false);
            }

            // Backpressure blocks only this watch. Later changes stay in the feed until it reads them.
            if (output.UnflushedBytes > 0) await output.SendAsync(cancellationToken);
            if (cursor.HasEnded) return;
            if (changes.Count == 0) await cursor.WaitAsync();
            changes.Clear();
        }
    }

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
