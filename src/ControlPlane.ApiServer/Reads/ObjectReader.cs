using System.Text;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Conversion;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using ControlPlane.Store;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Reads;

/// <summary>Serves gets and lists.</summary>
internal sealed class ObjectReader(PipelineContext context)
{
    // The time a read waits for a revision that this server has not applied yet.
    private static readonly TimeSpan FutureRevisionTimeout = TimeSpan.FromSeconds(3);

    private readonly ListIndexes _indexes = new(context);
    private readonly SemaphoreSlim _rebuilding = new(1);

    /// <exception cref="ApiException">404 if the object does not exist.</exception>
    public async ValueTask<ResourceObject> GetAsync(
        ResourceKey key, Freshness freshness, Func<Record, Record>? redaction, CancellationToken cancellationToken)
    {
        var view = await ViewAsync(freshness, cancellationToken);
        var record = context.Require(view, key);
        if (ConversionWebhooks.Apply(key.Resource))
        {
            record = (await ConvertAsync([record], view, key.Resource, cancellationToken))[0];
        }

        return StoredObjects.ToObject(key.Resource, redaction?.Invoke(record) ?? record);
    }

    /// <exception cref="ApiException">
    /// 410 if the revision is compacted, 504 if a future revision does not arrive in time.
    /// </exception>
    public async ValueTask<ListPage> ListAsync(ListRequest request, CancellationToken cancellationToken)
    {
        var selection = request.SkipsConversionWebhook ? request.Selection : request.Selection.DeferFields();
        var prefix = ObjectKeys.Prefix(selection.Resource, selection.Namespace);
        ReadOnlyMemory<byte> start = prefix;
        StoreView view;
        var expiresAt = (context.Now + context.ListLifetime)?.ToUnixTimeSeconds();
        if (request.Continue is { } text)
        {
            var token = ContinueToken.Decode(text);
            view = await ViewAsync(token, cancellationToken);
            expiresAt = token.ExpiresAt ?? expiresAt;
            start = Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(prefix) + token.Start[1..]);
        }
        else
        {
            view = await ViewAsync(request.Freshness, cancellationToken);
        }

        var candidates = view.Range(start, ObjectKeys.EndOf(prefix));
        if (request.Continue is null
            && request.Freshness.Kind is FreshnessKind.Any or FreshnessKind.Consistent or FreshnessKind.NotOlderThan
            && await _indexes.FindAsync(selection, view, cancellationToken) is { } found)
        {
            (view, candidates) = found;
        }

        var page = List(view, request with { Selection = selection }, prefix, candidates, expiresAt);
        if (selection.IsRedacted) return page with { Records = [.. page.Records.Select(NetworkFields.OfPod)] };
        if (selection.Redaction is { } redaction) return page with { Records = [.. page.Records.Select(redaction)] };
        if (request.SkipsConversionWebhook || !ConversionWebhooks.Apply(selection.Resource)) return page;
        var converted = await ConvertAsync(page.Records, view, selection.Resource, cancellationToken);
        // A page may be shorter than its limit, or empty, and still have a continue token.
        return selection.DeferredFields is null ? page with { Records = converted }
            : page with { Records = [.. converted.Where(request.Selection.Matches)], RemainingCount = null };
    }

    /// <summary>Returns a view of the store with the requested consistency.</summary>
    public async ValueTask<StoreView> ViewAsync(Freshness freshness, CancellationToken cancellationToken)
    {
        switch (freshness.Kind)
        {
            case FreshnessKind.Any:
                return context.Store.Latest;
            case FreshnessKind.Consistent:
                return await context.Store.ReadAsync(cancellationToken);
        }

        var latest = await AtLeastAsync(new Revision(freshness.Revision), cancellationToken);
        if (freshness.Kind == FreshnessKind.NotOlderThan || latest.Revision.Value == freshness.Revision) return latest;
        return await AtAsync(latest, new(freshness.Revision), cancellationToken) ?? throw ApiErrors.Expired(
            $"The resourceVersion for the provided list is too old: {freshness.Revision} ({latest.Floor})");
    }

    private async ValueTask<StoreView> ViewAsync(ContinueToken token, CancellationToken cancellationToken)
    {
        if (token.Revision == ContinueToken.Latest) return await ViewAsync(Freshness.Consistent, cancellationToken);
        if (token.ExpiresAt is null || context.Now.ToUnixTimeSeconds() < token.ExpiresAt)
        {
            var revision = new Revision(token.Revision);
            var latest = await AtLeastAsync(revision, cancellationToken);
            if (latest.Revision == revision) return latest;
            if (await AtAsync(latest, revision, cancellationToken) is { } view) return view;
        }

        var expired = ApiErrors.Expired(
            "The provided continue parameter is too old to display a consistent list result. Start a new list without "
            + "it, or list the rest at the current revision with the continue token of this response.");
        var rest = new ContinueToken(ContinueToken.Latest, token.Start);
        throw new ApiException(expired.Status with { Continue = rest.Encode() });
    }

    // A rebuild can read all history from disk, and any user can request one. So they share one thread and its memory.
    private async ValueTask<StoreView?> AtAsync(StoreView view, Revision revision, CancellationToken cancellationToken)
    {
        if (!view.NeedsRebuildAt(revision)) return view.At(revision);
        await _rebuilding.WaitAsync(cancellationToken);
        try
        {
            return await Task.Factory.StartNew(() => view.At(revision), TaskCreationOptions.LongRunning);
        }
        finally
        {
            _rebuilding.Release();
        }
    }

    // Validation has converted the records without the webhook, so start again from the stored bytes.
    private Task<Record[]> ConvertAsync(
        IReadOnlyList<Record> records, StoreView view, ResourceDescriptor target,
        CancellationToken cancellationToken) =>
        context.Conversions.ConvertAsync(
            [.. records.Select(one => view.Get(one.Key.Span)!)], target, cancellationToken);

    private ListPage List(
        StoreView view, ListRequest request, byte[] prefix, IEnumerable<Record> candidates, long? expiresAt)
    {
        ReadOnlyMemory<byte> end = ObjectKeys.EndOf(prefix);
        var selection = request.Selection;
        if (selection.ExactName is { } name && (selection.Namespace is not null
            || !selection.Resource.IsNamespaced) && request.Continue is null)
        {
            var only = context.Find(view, new ResourceKey(selection.Resource, selection.Namespace, name));
            return new ListPage(
                only is not null && selection.Matches(only) ? [only] : [], view.Revision.Value, null, null);
        }

        var countMax = request.CountMax is > 0 and { } limit ? (int)Math.Min(limit, int.MaxValue) : int.MaxValue;
        var records = new List<Record>();
        var damagedCount = 0;
        foreach (var found in candidates)
        {
            if (context.Values.Check(selection.Resource, found) is not { } record)
            {
                damagedCount++;
                continue;
            }

            if (!selection.Matches(record)) continue;
            if (records.Count == countMax)
            {
                // There is another match, so there is a next page. It starts just after the last returned key.
                var last = records[^1].Key;
                var next = Encoding.UTF8.GetString(last.Span[prefix.Length..]) + '\0';
                long? remaining = selection.IsEverything ? view.Count(record.Key, end) : null;
                var token = new ContinueToken(view.Revision.Value, "/" + next) { ExpiresAt = expiresAt };
                return new ListPage(records, view.Revision.Value, token.Encode(), remaining, damagedCount);
            }

            records.Add(record);
        }

        return new ListPage(records, view.Revision.Value, null, null, damagedCount);
    }

    private async ValueTask<StoreView> AtLeastAsync(Revision revision, CancellationToken cancellationToken)
    {
        var view = context.Store.Latest;
        if (view.Revision >= revision) return view;
        view = await context.Store.ReadAsync(cancellationToken);
        if (view.Revision >= revision) return view;
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var timer = context.Time.CreateTimer(
            static state => ((CancellationTokenSource)state!).Cancel(), timeout, FutureRevisionTimeout,
            Timeout.InfiniteTimeSpan);
        try
        {
            await context.Store.WaitForChangeAsync(new Revision(revision.Value - 1), timeout.Token);
            return context.Store.Latest;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw ApiErrors.FutureRevision(revision.Value, view.Revision.Value);
        }
    }
}
