using System.Text;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Reads;

/// <summary>Finds a node's pods without a scan, because all agents may list theirs at the same time.</summary>
internal sealed class PodsByNode(PipelineContext context) : ResourceIndex(Pod.Resource, context.Values)
{
    // Building the index takes too long to block the threads of all waiting requests.
    private readonly SemaphoreSlim _gate = new(1, 1);
    private readonly Dictionary<string, HashSet<string>> _keysByNode = [];
    private readonly Dictionary<string, string> _nodeByKey = [];

    /// <summary>Returns the pods in key order, at the given view or a later one. Thread-safe.</summary>
    public async Task<(StoreView View, IEnumerable<Record> Pods)> FindAsync(
        string node, StoreView view, CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            if (view.Revision.Value < Revision) view = context.Store.Latest;
            await AdvanceAsync(view);
            var keys = (_keysByNode.GetValueOrDefault(node) ?? []).Order(StringComparer.Ordinal).ToList();
            return (view, keys.Select(key => view.Get(Encoding.UTF8.GetBytes(key))).OfType<Record>());
        }
        finally
        {
            _gate.Release();
        }
    }

    protected override void Reset(long revision)
    {
        _keysByNode.Clear();
        _nodeByKey.Clear();
    }

    protected override void Apply(ReadOnlySpan<byte> key, Record? record, long revision)
    {
        var name = Encoding.UTF8.GetString(key);
        var node = record is null ? "" : StoredPods.NodeName(record.Value.Span);
        if (node == _nodeByKey.GetValueOrDefault(name, "")) return;
        if (_nodeByKey.Remove(name, out var old) && _keysByNode[old].Remove(name) && _keysByNode[old].Count == 0)
        {
            _keysByNode.Remove(old);
        }

        if (node.Length == 0) return;
        if (!_keysByNode.TryGetValue(node, out var keys)) _keysByNode[node] = keys = [];
        keys.Add(name);
        _nodeByKey[name] = node;
    }
}
