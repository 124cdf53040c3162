using ControlPlane.Etcd.Errors;
using ControlPlane.Etcd.Keys;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Etcd.Stores;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using Grpc.Core;

namespace ControlPlane.Etcd.Services;

/// <summary>etcd's <c>KV</c> service. Reads use store views, and writes use store transactions.</summary>
internal sealed class KeyService(ServedStore store)
{
    // At 1 KB per record, a part is about the size of the largest write.
    private const int RecordsPerPart = 1000;

    private static readonly Dictionary<RangeRequest, StoreView> NoHistoricalViews = [];

    public async Task<RangeResponseWriter> RangeAsync(RangeRequest request)
    {
        RangeSelection.Check(request);
        var newest = await store.ReadAsync(request.Serializable);
        return new RangeResponseWriter(
            store.Header(newest.Revision), RangeSelection.From(ServedStore.At(newest, request.Revision), request),
            request.KeysOnly);
    }

    public async Task<PutResponse> PutAsync(PutRequest request)
    {
        var result = await store.ProposeAsync<TransactionResult>(
            new Transaction([], [KeyRequests.ToOperation(request)], []));
        return TxnResponseBuilder.Of(
            request, ((OperationResult.Put)result.Operations[0]).Previous, store.Header(result.Revision));
    }

    public async Task<DeleteRangeResponse> DeleteRangeAsync(DeleteRangeRequest request)
    {
        var result = await store.ProposeAsync<TransactionResult>(
            new Transaction([], [KeyRequests.ToOperation(request)], []));
        return TxnResponseBuilder.Of(
            request, ((OperationResult.Delete)result.Operations[0]).Deleted, store.Header(result.Revision));
    }

    public async Task<TxnResponse> TransactAsync(TxnRequest request)
    {
        var transaction = KeyRequests.ToTransaction(request);
        var historicalViews = await GetHistoricalViewsAsync(request);
        var result = await store.ProposeAsync<TransactionResult>(transaction);
        return TxnResponseBuilder.Of(request, result, store.Header(result.Revision), historicalViews);
    }

    public async Task<CompactionResponse> CompactAsync(CompactionRequest request)
    {
        var result = await store.ProposeAsync<CompactResult>(new Compact(new Revision(request.Revision)));
        return result.HasMoved
            ? new CompactionResponse { Header = store.Header() }
            : throw EtcdErrors.Of(EtcdErrors.Compacted);
    }

    /// <summary>
    /// Streams the result of <see cref="RangeAsync"/> in parts. The first has the header, and the last has the count.
    /// </summary>
    public async Task RangeStreamAsync(RangeRequest request, IServerStreamWriter<RangeStreamResponse> parts)
    {
        var response = await RangeAsync(request);
        var records = response.Selection.Records;
        var start = 0;
        do
        {
            var length = Math.Min(RecordsPerPart, records.Length - start);
            var isLast = start + length == records.Length;
            var part = Messages.Of(
                new RangeSelection(
                    records.Slice(start, length), isLast ? response.Selection.Count : 0,
                    isLast && response.Selection.HasMore),
                request.KeysOnly);
            if (start == 0) part.Header = response.Header;
            await parts.WriteAsync(new RangeStreamResponse { RangeResponse = part });
            start += length;
        }
        while (start < records.Length);
    }

    /// <summary>
    /// Resolves the views for historical reads before proposing, while the transaction can still be rejected.
    /// </summary>
    private async ValueTask<IReadOnlyDictionary<RangeRequest, StoreView>> GetHistoricalViewsAsync(TxnRequest request)
    {
        var reads = KeyRequests.HistoricalReads(request).ToList();
        if (reads.Count == 0) return NoHistoricalViews;
        var newest = await store.ReadAsync(isSerializable: false);
        // Compare by reference, because both branches may contain equal requests.
        var historicalViews = new Dictionary<RangeRequest, StoreView>(ReferenceEqualityComparer.Instance);
        foreach (var read in reads) historicalViews.Add(read, ServedStore.At(newest, read.Revision));
        return historicalViews;
    }
}
