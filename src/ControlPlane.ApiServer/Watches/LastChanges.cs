using System.Text;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using ControlPlane.Store;
using ControlPlane.Store.Watches;

namespace ControlPlane.ApiServer.Watches;

/// <summary>
/// The last change of each resource, of each node's pods, and of each ConfigMap and Secret, in a range of revisions.
/// After a restart, all agents resume their watches from before the feeds' start. Most have missed nothing, so they
/// share one scan of the store's history. Thread-safe.
/// </summary>
internal sealed class LastChanges(IReplicatedStore store, StoredValueValidator values)
{
    // A longer scan gets its own thread, and a watch that is less far behind reads the history itself.
    private const int ChangesPerRead = 1024, GapMin = 16;

    private readonly SemaphoreSlim _gate = new(1, 1);
    private readonly string _pods = ObjectKeys.FeedName(Pod.Resource);
    private readonly string[] _named = [ObjectKeys.FeedName(ConfigMap.Resource), ObjectKeys.FeedName(Secret.Resource)];
    private readonly Dictionary<(string Feed, string? Part), long> _last = [];
    private long _after, _through;

    /// <summary>Returns a revision, not below the given one, up to which the selection has no changes.</summary>
    public async Task<long> SkipAsync(Selection selection, long after, CancellationToken cancellationToken)
    {
        if (store.Latest.Revision.Value - after < GapMin) return after;
        await _gate.WaitAsync(cancellationToken);
        try
        {
            if (after > _through)
            {
                _last.Clear();
                _after = _through = after;
            }

            var latest = store.Latest.Revision.Value;
            if (!await ScanAsync(after, _after) || !await ScanAsync(_through, latest)) return after;
            _after = Math.Min(after, _after);
            _through = latest;
            var feed = ObjectKeys.FeedName(selection.Resource);
            var part = _named.Contains(feed) ? selection.ExactName : selection.ExactNode;
            return _last.GetValueOrDefault((feed, part)) > after ? after : _through;
        }
        finally
        {
            _gate.Release();
        }
    }

    /// <returns>False if the history is compacted.</returns>
    private Task<bool> ScanAsync(long after, long through) => through - after <= ChangesPerRead
        ? Task.FromResult(Scan(after, through))
        : Task.Factory.StartNew(() => Scan(after, through), TaskCreationOptions.LongRunning);

    private bool Scan(long after, long through)
    {
        for (var view = store.Latest; after < through;)
        {
            var limit = (int)Math.Min(through - after, ChangesPerRead);
            if (view.ReadChanges(new(after), limit) is not ChangesOutcome.Read read) return false;
            foreach (var (revision, key, current, previous) in read.Changes)
            {
                if (ObjectKeys.FeedNameOf(key.Span) is not { } feed) continue;
                Mark(null);
                var name = key.Span[(key.Span.LastIndexOf((byte)'/') + 1)..];
                if (_named.Contains(feed)) Mark(Encoding.UTF8.GetString(name));
                if (feed != _pods) continue;
                Mark(NodeOf(current));
                Mark(NodeOf(previous));

                void Mark(string? part) =>
                    _last[(feed, part)] = Math.Max(revision.Value, _last.GetValueOrDefault((feed, part)));
            }

            after = read.Through.Value;
        }

        return true;
    }

    private string? NodeOf(Record? pod) =>
        pod is not null && values.Check(Pod.Resource, pod) is { } valid ? StoredPods.NodeName(valid.Value.Span) : null;
}
