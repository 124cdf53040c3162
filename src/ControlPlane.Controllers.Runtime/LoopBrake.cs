using System.Collections.Concurrent;
using ControlPlane.Api.Control;

namespace ControlPlane.Controllers.Runtime;

/// <summary>Slows the objects of one controller whose successful writes keep triggering them (ADR 276).</summary>
/// <param name="report">Receives an object and its loop's description, and whether that loop has ended.</param>
internal sealed class LoopBrake(Action<ResourceObject, string, bool> report)
{
    private readonly ConcurrentDictionary<ObjectName, WriteHistory> _histories = [];
    private long _sweptAtTicks;

    /// <summary>Records a watch event that enqueues an object. Thread-safe.</summary>
    /// <param name="changed">What has changed, or null for the object itself.</param>
    public void OnChange(ObjectName key, ResourceObject? changed)
    {
        if (_histories.TryGetValue(key, out var history)) history.OnChange(changed);
    }

    /// <summary>Starts a reconcile, or returns how long it must wait.</summary>
    public TimeSpan? Begin(ObjectName key, ResourceObject item, TimeSpan now)
    {
        if (!_histories.TryGetValue(key, out var history)) return null;
        var loop = history.Loop;
        var delay = history.Begin(item, now);
        if (loop is not null && history.Loop is null) report(item, loop, true);
        return delay;
    }

    /// <summary>Records the writes of a reconcile.</summary>
    /// <returns>When to reconcile again to notice the end of its loop, or null if it has none.</returns>
    public TimeSpan? End(ObjectName key, ResourceObject item, PlanOutcome outcome, TimeSpan now)
    {
        if (outcome.Changes.Count > 0)
        {
            RemoveExpired(now);
            var written = _histories.GetOrAdd(key, static _ => new());
            if (written.End(item, outcome, now)) report(item, written.Loop!, false);
        }

        return _histories.GetValueOrDefault(key) is { Loop: not null } history ? history.ExpiresAt - now : null;
    }

    public void Forget(ObjectName key) => _histories.TryRemove(key, out _);

    private void RemoveExpired(TimeSpan now)
    {
        var sweptAt = Interlocked.Read(ref _sweptAtTicks);
        if (now.Ticks - sweptAt < WriteHistory.QuietTime.Ticks) return;
        if (Interlocked.CompareExchange(ref _sweptAtTicks, now.Ticks, sweptAt) != sweptAt) return;
        foreach (var entry in _histories)
        {
            if (entry.Value.Loop is null && entry.Value.ExpiresAt < now) _histories.TryRemove(entry);
        }
    }
}
