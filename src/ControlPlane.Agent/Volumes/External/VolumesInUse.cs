using System.Collections.Immutable;
using System.Text.Json.Nodes;

namespace ControlPlane.Agent.Volumes.External;

/// <summary>
/// Maintains the node's <c>status.volumesInUse</c>. The server does not detach a volume that is listed there, so a
/// volume is added before its attachment is read, and removed after it is unstaged (ADR 142). Thread-safe.
/// </summary>
internal sealed class VolumesInUse(StorageApi api)
{
    private readonly SemaphoreSlim _writing = new(1);
    private ImmutableSortedSet<string> _names = ImmutableSortedSet.Create<string>(StringComparer.Ordinal);
    private volatile bool _isStale;
    private volatile bool _ownsNode;

    public IReadOnlyCollection<string> Names => _names;

    /// <summary>Changes the list in memory. <see cref="ReportAsync"/> stores it.</summary>
    public void Set(string volume, bool isInUse) =>
        ImmutableInterlocked.Update(ref _names, names => isInUse ? names.Add(volume) : names.Remove(volume));

    /// <summary>Detects a list that differs from ours, such as that of a Node that was recreated.</summary>
    public void OnNodeChanged(IEnumerable<string> reported)
    {
        _ownsNode = true;
        if (!_names.SetEquals(reported)) _isStale = true;
    }

    /// <summary>Updates the API if it is out of date.</summary>
    public Task RepairAsync(CancellationToken cancellationToken) =>
        _isStale ? ReportAsync(cancellationToken) : Task.CompletedTask;

    /// <summary>Stores the list. Once this returns, the server protects the attachments of its volumes.</summary>
    public async Task ReportAsync(CancellationToken cancellationToken)
    {
        // The list may be that of another host, of which this one is a copy.
        if (!_ownsNode) throw new IOException("the node is not registered yet");
        await _writing.WaitAsync(cancellationToken);
        try
        {
            var node = await api.GetNodeAsync(cancellationToken);
            var names = _names;
            if (!names.SetEquals(node.Texts("status", "volumesInUse")))
            {
                // Conditional, so that a request that timed out cannot overwrite a later one.
                var list = new JsonArray([.. names.Select(name => (JsonNode)name)]);
                await api.PatchStatusAsync(api.NodeKey, node, new() { ["volumesInUse"] = list }, cancellationToken);
            }

            _isStale = false;
        }
        finally
        {
            _writing.Release();
        }
    }
}
