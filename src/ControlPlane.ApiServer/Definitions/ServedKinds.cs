using System.Collections.Immutable;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Definitions;

/// <summary>The kinds that this server serves: those of the program, and those that definitions in the store describe.
/// Custom kinds are a function of the store's state, so all servers agree, and a server knows them as soon as it has
/// the state. Safe from any thread.</summary>
internal sealed class ServedKinds(ResourceRegistry builtIn, IReplicatedStore store, ValueCheck values)
{
    private static readonly byte[] Start = ObjectKeys.Prefix(CustomResourceDefinition.Resource, null);
    private static readonly byte[] End = ObjectKeys.EndOf(Start);

    // The newest that was asked for. Requests at an older state of the store make theirs anew, which is rare.
    private volatile Edition _edition = new([], builtIn);

    /// <summary>The kinds of the program. They never change.</summary>
    public ResourceRegistry BuiltIn => builtIn;

    /// <summary>All kinds, as far as this server knows.</summary>
    public ResourceRegistry Latest => At(store.Latest);

    /// <summary>All kinds at a state of the store. The same registry as long as no definition changes.</summary>
    public ResourceRegistry At(StoreView view) => EditionOf(view).Registry;

    /// <summary>All kinds, from the newest state that a majority has.</summary>
    public async ValueTask<ResourceRegistry> ReadAsync(CancellationToken cancellationToken) =>
        At(await store.ReadAsync(cancellationToken));

    /// <summary>A custom kind as a state of the store defines it, and the record of its definition.</summary>
    /// <param name="resource">As the caller knows it; its definition may have changed since.</param>
    /// <exception cref="ApiException">404: it is not defined any more.</exception>
    public (ResourceDescriptor Resource, Record Definition, bool IsTerminating) Find(
        ResourceDescriptor resource, StoreView view)
    {
        foreach (var (record, definition) in EditionOf(view).Definitions)
        {
            if (definition is null) continue;
            // The server's own parts also use the stored version when clients may not.
            foreach (var version in definition.Served.Append(definition.Stored))
            {
                if (version.Equals(resource)) return (version, record, definition.IsTerminating);
            }
        }

        throw ApiErrors.NotServed();
    }

    private Edition EditionOf(StoreView view)
    {
        var edition = _edition;
        if (edition.IsOf(view.Range(Start, End))) return edition;
        var known = edition.Definitions.ToDictionary(one => NameOf(one.Record));
        var definitions = ImmutableArray.CreateBuilder<Entry>();
        foreach (var record in view.Range(Start, End))
        {
            definitions.Add(known.TryGetValue(NameOf(record), out var same) && same.Record.Modified == record.Modified
                ? same
                : new(record, Read(record)));
        }

        return _edition = new Edition(definitions.ToImmutable(), builtIn);
    }

    private CustomDefinition? Read(Record record) =>
        values.Check(CustomResourceDefinition.Resource, record) is { } whole
            ? CustomDefinition.Read(new DefinitionOutline(whole.Value), record.Modified.Value)
            : null;

    private static string NameOf(Record record) =>
        ObjectKeys.NameOf(CustomResourceDefinition.Resource, record.Key.Span).Name;

    /// <param name="Definition">Null: the kind is not served.</param>
    private sealed record Entry(Record Record, CustomDefinition? Definition);

    /// <summary>The definitions of one state of the store, in the order of their names, and the kinds that follow from
    /// them.</summary>
    private sealed class Edition(ImmutableArray<Entry> definitions, ResourceRegistry builtIn)
    {
        private readonly Lazy<ResourceRegistry> _registry = new(() => definitions.IsEmpty
            ? builtIn
            : new ResourceRegistry(builtIn.All.Concat(KindsOf(definitions)).DistinctBy(resource => resource.Kind)));

        public ImmutableArray<Entry> Definitions => definitions;

        public ResourceRegistry Registry => _registry.Value;

        public bool IsOf(IEnumerable<Record> records)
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
