using System.Collections.Immutable;
using ControlPlane.Store;
using ControlPlane.Store.States;
using ControlPlane.Store.Watches;

namespace ControlPlane.ApiServer.Context;

/// <summary>
/// Detects changes under key prefixes for all <see cref="StoreCache{T}"/> instances of a server, reading each of the
/// store's changes once. Callers drive it, so it is never behind a view that they hold. Thread-safe.
/// </summary>
internal sealed class ChangeTracker
{
    // After a longer gap it is cheaper to let each cache compare its own records.
    private const int ChangesMax = 256;

    private readonly Lock _lock = new();
    private ImmutableArray<Subscription> _subscriptions = [];
    private long _revision = -1;

    public Subscription Subscribe(byte[][] prefixes)
    {
        var subscription = new Subscription(prefixes);
        lock (_lock) _subscriptions = _subscriptions.Add(subscription);
        return subscription;
    }

    /// <summary>Brings every subscription up to a view.</summary>
    public void Advance(StoreView view)
    {
        if (Volatile.Read(ref _revision) >= view.Revision.Value) return;
        lock (_lock)
        {
            if (_revision >= view.Revision.Value) return;
            var read = _revision < 0 ? null : view.ReadChanges(new(_revision), ChangesMax) as ChangesOutcome.Read;
            foreach (var subscription in _subscriptions)
            {
                if (read?.Through != view.Revision || subscription.Matches(read.Changes))
                {
                    subscription.MarkChanged(view.Revision);
                }
            }

            Volatile.Write(ref _revision, view.Revision.Value);
        }
    }

    internal sealed class Subscription(byte[][] prefixes)
    {
        private long _changedAt;

        /// <summary>Nothing under the prefixes has changed between this revision and the tracker's.</summary>
        public long ChangedAt => Volatile.Read(ref _changedAt);

        public void MarkChanged(Revision revision) => Volatile.Write(ref _changedAt, revision.Value);

        public bool Matches(IReadOnlyList<Change> changes)
        {
            for (var i = 0; i < changes.Count; i++)
            {
                foreach (var prefix in prefixes)
                {
                    if (changes[i].Key.Span.StartsWith(prefix)) return true;
                }
            }

            return false;
        }
    }
}
