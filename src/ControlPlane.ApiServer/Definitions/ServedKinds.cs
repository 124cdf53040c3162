using System.Collections.Immutable;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Definitions;

/// <summary>
/// The resources that this server serves: the built-in ones and those defined by CRDs. Custom resources are a function
/// of the store's state, so all servers agree on them and serve them as soon as they apply the CRD. Thread-safe.
/// </summary>
internal sealed class ServedKinds(ResourceRegistry builtIn, IReplicatedStore store, StoredValueValidator values)
{
    private static readonly byte[] Start = ObjectKeys.Prefix(CustomResourceDefinition.Resource, null);
    private static readonly byte[] End = ObjectKeys.EndOf(Start);

    // Caches the most recently requested catalog. A request at an older revision rebuilds it, which is rare.
    private volatile Catalog _catalog = new([], builtIn);

    /// <summary>The built-in resources, which never change.</summary>
    public ResourceRegistry BuiltIn => builtIn;

    /// <summary>All resources at this server's latest applied revision.</summary>
    public ResourceRegistry Latest => At(store.Latest);

    /// <summary>Returns all resources in a view. The instance is reused until a CRD changes.</summary>
    public ResourceRegistry At(StoreView view) => CatalogOf(view).Registry;

    /// <summary>Returns all resources after a linearizable read.</summary>
    public async ValueTask<ResourceRegistry> ReadAsync(CancellationToken cancellationToken) =>
        At(await store.ReadAsync(cancellationToken));

    /// <summary>Resolves a custom resource in a view, with the record of its CRD.</summary>
    /// <param name="resource">The caller's descriptor, which may predate a change to the CRD.</param>
    /// <exception cref="ApiException">404 if the resource is no longer defined.</exception>
    public (ResourceDescriptor Resource, Record Definition, bool IsTerminating) Find(
        ResourceDescriptor resource, StoreView view)
    {
        foreach (var (record, definition) in CatalogOf(view).Definitions)
        {
            if (definition is null) continue;
            // In-process clients can use the storage version even if it is not served.
            foreach (var version in definition.Served.Append(definition.Stored))
            {
                if (version.Equals(resource)) return (version, record, definition.IsTerminating);
            }
        }

        throw ApiErrors.NotServed();
    }

    private Catalog CatalogOf(StoreView view)
    {
        var catalog = _catalog;
        if (catalog.Matches(view.Range(Start, End))) return catalog;
        var known = catalog.Definitions.ToDictionary(one => NameOf(one.Record));
        var definitions = ImmutableArray.CreateBuilder<Entry>();
        foreach (var record in view.Range(Start, End))
        {
            definitions.Add(known.TryGetValue(NameOf(record), out var same) && same.Record.Modified == record.Modified
                ? same
                : new(record, Read(record)));
        }

        return _catalog = new Catalog(definitions.ToImmutable(), builtIn);
    }

    private CustomDefinition? Read(Record record) =>
        values.Check(CustomResourceDefinition.Resource, record) is { } whole
            ? CustomDefinition.Read(new DefinitionOutline(whole.Value), record.Modified.Value)
            : null;

    private static string NameOf(Record record) =>
        ObjectKeys.NameOf(CustomResourceDefinition.Resource, record.Key.Span).Name;

    /// <param name="Definition">Null if the resource is not served.</param>
    private sealed record Entry(Record Record, CustomDefinition? Definition);

    /// <summary>The CRDs of one store revision, sorted by name, and the registry built from them.</summary>
    private sealed class Catalog(ImmutableArray<Entry> definitions, ResourceRegistry builtIn)
    {
        private readonly Lazy<ResourceRegistry> _registry = new(() => definitions.IsEmpty
            ? builtIn
            : new ResourceRegistry(builtIn.All.Concat(KindsOf(definitions)).DistinctBy(resource => resource.Kind)));

        public ImmutableArray<Entry> Definitions => definitions;

        public ResourceRegistry Registry => _registry.Value;

        public bool Matches(IEnumerable<Record> records)
        {
            var at = 0;
            foreach (var record in records)
            {
                if (at == definitions.Length || definitions[at].Record.Modified != record.Modified
                    || !definitions[at].Record.Key.Span.SequenceEqual(record.Key.Span))
                {
                    return false;
                }

                at++;
            }

            return at == definitions.Length;
        }

        private static IEnumerable<ResourceDescriptor> KindsOf(ImmutableArray<Entry> definitions) =>
            definitions.SelectMany(entry => entry.Definition?.Served ?? []);
    }
}
