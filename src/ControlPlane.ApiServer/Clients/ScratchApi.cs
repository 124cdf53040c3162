using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.ApiServer.Clients;

/// <summary>
/// An API over an in-memory store, with no listener. Used to run admission against objects that are not in the cluster
/// yet.
/// </summary>
public sealed class ScratchApi : IAsyncDisposable
{
    private readonly LocalStore _store = new();
    private readonly ApiPipeline _pipeline;

    public ScratchApi()
    {
        _pipeline = new(_store, KindTable.Served, TimeProvider.System, new IdSource(),
            new NodeLossTimes(), NullLogger.Instance);
        Client = new InProcessClient(_pipeline);
    }

    public IResourceClient Client { get; }

    /// <summary>Stores an already admitted object without running admission.</summary>
    public Task PutAsync(ResourceObject item, CancellationToken cancellationToken)
    {
        var document = item.ToDocument();
        document.Metadata().Remove("resourceVersion");
        var put = new Operation.Put(ObjectKeys.Of(item.Key), StoredForm.Encode(document), LeaseId.None);
        return _store.ProposeAsync(new Transaction([], [put], []), cancellationToken);
    }

    public ValueTask DisposeAsync() => _pipeline.DisposeAsync();
}
