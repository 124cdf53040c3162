using System.Text;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Reads;

/// <summary>The records that a list must consider, in key order, and the view that they are from.</summary>
internal sealed record Candidates(StoreView View, IEnumerable<Record> Records);

/// <summary>Finds the objects that have one value in a label or field, without a scan.</summary>
internal sealed class ValueIndex(PipelineContext context, IndexKey indexed)
    : ResourceIndex(indexed.Resource, context.Values, indexed.Namespace)
{
    // Damaged objects are filed under the one value that is never looked up. Every list must count them.
    private const string Damaged = "";

    // Building the index takes too long to block the threads of all waiting requests.
    private readonly SemaphoreSlim _gate = new(1, 1);
    private readonly Dictionary<string, Group> _byValue = [];
    private readonly Dictionary<string, Group> _byKey = [];

    /// <summary>Returns the objects at the given view or a later one. Thread-safe.</summary>
    /// <returns>Null if there are more than <paramref name="countMax"/>.</returns>
    public async Task<Candidates?> FindAsync(
        string value, int countMax, StoreView view, CancellationToken cancellationToken)
    {
        List<string> keys;
        await _gate.WaitAsync(cancellationToken);
        try
        {
            if (view.Revision.Value < Revision) view = context.Store.Latest;
            await AdvanceAsync(view);
            if (KeysOf(value).Count > countMax) return null;
            keys = [.. KeysOf(value), .. KeysOf(Damaged)];
        }
        finally
        {
            _gate.Release();
        }

        var records = keys.Select(key => view.Get(Encoding.UTF8.GetBytes(key))).OfType<Record>().ToList();
        records.Sort((left, right) => left.Key.Span.SequenceCompareTo(right.Key.Span));
        return new Candidates(view, records);
    }

    protected override void Reset(long revision)
    {
        _byValue.Clear();
        _byKey.Clear();
    }

    protected override void Apply(ReadOnlySpan<byte> key, Record? record, long revision)
    {
        var value = record is null ? "" : indexed.ValueOf(record.Value.Span);
        File(key, value.Length == 0 ? null : value);
    }

    protected override void ApplyDamaged(ReadOnlySpan<byte> key, long revision) => File(key, Damaged);

    private HashSet<string> KeysOf(string value) => _byValue.GetValueOrDefault(value)?.Keys ?? [];

    private void File(ReadOnlySpan<byte> key, string? value)
    {
        var name = Encoding.UTF8.GetString(key);
        if (value == _byKey.GetValueOrDefault(name)?.Value) return;
        if (_byKey.Remove(name, out var old) && old.Keys.Remove(name) && old.Keys.Count == 0)
        {
            _byValue.Remove(old.Value);
        }

        if (value is null) return;
        if (!_byValue.TryGetValue(value, out var group)) _byValue[value] = group = new Group(value, []);
        group.Keys.Add(name);
        _byKey[name] = group;
    }

    private sealed record Group(string Value, HashSet<string> Keys);
}
