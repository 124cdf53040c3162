using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.ApiServer.Clients;

/// <summary>The API over a store in memory, with no listener. Runs admission against objects that a cluster does not
/// have yet.</summary>
public sealed class ScratchApi : IAsyncDisposable
{
    private readonly LocalStore _store = new();
    private readonly ApiPipeline _pipeline;

    public ScratchApi()
    {
        _pipeline = new(_store, KindTable.Served, TimeProvider.System, new(), new(), NullLogger.Instance);
        Client = new InProcessClient(_pipeline);
    }

    public IResourceClient Client { get; }

    /// <summary>Stores an object that a server has already admitted, as it is.</summary>
    public Task PutAsync(ResourceObject item, CancellationToken cancellationToken)
    {
        var document = item.ToDocument();
        document.Metadata().Remove("resourceVersion");
        var put = new Operation.Put(ObjectKeys.Of(item.Key), StoredForm.Encode(document), LeaseId.None);
        return _store.ProposeAsync(new Transaction([], [put], []), cancellationToken);
    }

    public ValueTask DisposeAsync() => _pipeline.DisposeAsync();
}
