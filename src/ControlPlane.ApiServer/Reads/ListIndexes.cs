using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Reads;

/// <summary>
/// Keeps indexes for the labels and fields by which clients list repeatedly, so that such a list costs as much as its
/// matches. Thread-safe.
/// </summary>
internal sealed class ListIndexes(PipelineContext context)
{
    /// <summary>Fewer objects are scanned in less time than a request takes anyway.</summary>
    public const int ObjectCountMin = 128;

    /// <summary>An index takes about 250 bytes for each object that has its label or field.</summary>
    public const int IndexCountMax = 8;

    // Catching up with this many revisions costs about as much as testing one object.
    private const int RevisionsPerObject = 16;

    // Looking up an object costs more than passing it in a scan, so an index must exclude most.
    private const int ObjectsPerMatchMin = 4;

    // Always kept, because all agents may list their pods at the same time.
    private readonly ValueIndex _podsByNode = new(context, new IndexKey(Pod.Resource, null, "spec.nodeName", false));

    private readonly Lock _lock = new();

    // The most recently used is last.
    private readonly List<Use> _uses = [];

    /// <summary>Returns the candidates at the given view or a later one, or null if a scan is better.</summary>
    public async ValueTask<Candidates?> FindAsync(
        Selection selection, StoreView view, CancellationToken cancellationToken)
    {
        if (selection is { ExactNode: { } node, Namespace: null })
        {
            return await _podsByNode.FindAsync(node, int.MaxValue, view, cancellationToken);
        }

        if (selection.ExactName is not null || TermOf(selection) is not var (key, value)) return null;
        var prefix = ObjectKeys.Prefix(key.Resource, key.Namespace);
        var count = (int)view.Count(prefix, ObjectKeys.EndOf(prefix));
        if (count < ObjectCountMin || Acquire(key, view.Revision.Value, count) is not { } index) return null;
        return await index.FindAsync(value, count / ObjectsPerMatchMin, view, cancellationToken);
    }

    // A label usually excludes more than a field.
    private static (IndexKey Key, string Value)? TermOf(Selection selection)
    {
        var label = selection.Labels.FirstEquality;
        if ((label ?? selection.Fields.FirstPlainEquality) is not var (name, value)) return null;
        return (new IndexKey(selection.Resource, selection.Namespace, name, IsLabel: label is not null), value);
    }

    // Returns null unless the key was used recently, since building an index costs more than a scan.
    private ValueIndex? Acquire(IndexKey key, long revision, int objectCount)
    {
        lock (_lock)
        {
            var last = _uses.Find(use => use.Key == key);
            var isRepeated = last is not null && revision - last.Revision <= (long)objectCount * RevisionsPerObject;
            var index = isRepeated ? last!.Index ?? new ValueIndex(context, key) : null;
            _uses.RemoveAll(use => use.Key == key);
            _uses.Add(new Use(key, revision, index));
            if (_uses.Count > IndexCountMax) _uses.RemoveAt(0);
            return index;
        }
    }

    private sealed record Use(IndexKey Key, long Revision, ValueIndex? Index);
}
