namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// The recent writes for one object, which reveal a loop. In a loop, a reconciler creates objects to no effect, or
/// patches an object again and again although only that object has changed. Thread-safe.
/// </summary>
internal sealed class WriteHistory
{
    /// <summary>A loop has ended after this time without a write. Longer than a turn of two slowed rivals.</summary>
    public static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(90);

    // Far more than the steps in which a healthy reconciler settles.
    private const int PatchesMax = 20;

    // Rivals alternate between a few contents.
    private const int ContentsMax = 16;

    private static readonly TimeSpan PatchGapMax = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan DelayMin = TimeSpan.FromSeconds(1), DelayMax = TimeSpan.FromSeconds(30);

    private readonly Lock _lock = new();
    private readonly CreateHistory _creates = new();
    private readonly HashSet<int> _knownContents = [];
    private ResourceKey[] _patchedOthers = [];
    private Triggers _pending, _current;
    private TimeSpan _repeatedAt, _delay;
    private int _patchCount;
    private bool _hasPatchedOwnSpec;
    private long _ownRevision, _seenRevision;
    private int? _content;
    private ReconcileLoop? _loop;

    [Flags]
    private enum Triggers
    {
        None = 0,
        Itself = 1,
        PatchedObject = 2,
        OtherObject = 4,
    }

    /// <summary>The description of the loop for users, or null if there is none.</summary>
    public string? Loop => _loop?.Description;

    /// <summary>The uptime at which the loop has ended or, without one, the history is obsolete.</summary>
    public TimeSpan ExpiresAt { get; private set; }

    /// <param name="changed">Null for the object itself.</param>
    public void OnChange(ResourceObject? changed)
    {
        lock (_lock)
        {
            if (changed is null)
            {
                _pending |= Triggers.Itself;
                return;
            }

            _pending |= _patchedOthers.Contains(changed.Key) ? Triggers.PatchedObject : Triggers.OtherObject;
            _creates.OnChange(changed);
        }
    }

    /// <summary>Starts a reconcile, or returns how long it must wait.</summary>
    public TimeSpan? Begin(ResourceObject item, TimeSpan now)
    {
        lock (_lock)
        {
            var isSuspect = Loop is not null || _patchCount > 0 || _creates.IsSuspect;
            if (isSuspect && (IsChangedByUser(item) || now >= ExpiresAt)) Reset();
            if (Loop is not null && _repeatedAt + _delay > now) return _repeatedAt + _delay - now;
            _creates.Begin();
            _current = _pending;
            _pending = Triggers.None;
            if (_current.HasFlag(Triggers.OtherObject) || now - _repeatedAt > PatchGapMax) _patchCount = 0;
            return null;
        }
    }

    /// <summary>Records the writes of a reconcile, and returns whether they are a turn of a loop.</summary>
    public bool End(ResourceObject item, PlanOutcome outcome, TimeSpan now)
    {
        lock (_lock)
        {
            var changes = outcome.Changes;
            _ownRevision = outcome.Writes.GetValueOrDefault(item.Resource.Kind, _ownRevision);
            _hasPatchedOwnSpec |= changes.Contains(new(item.Key, WriteVerb.Patch));
            if (_loop is null)
            {
                ExpiresAt = now + QuietTime;
                _loop = _creates.End(item.Key, changes, now) ?? CountPatches(item.Key, changes, now);
                if (_loop is null) return false;
            }
            else if (!_loop.IsRepeatedBy(changes)) return false;

            _delay = TimeSpan.FromTicks(Math.Clamp(_delay.Ticks * 2, DelayMin.Ticks, DelayMax.Ticks));
            _repeatedAt = now;
            ExpiresAt = now + QuietTime;
            return true;
        }
    }

    private ReconcileLoop? CountPatches(ResourceKey own, IReadOnlyList<PlanWrite> changes, TimeSpan now)
    {
        var patched = changes.Where(change => change.Verb is WriteVerb.Patch or WriteVerb.PatchStatus)
            .Select(change => change.Key).ToList();
        var repeated = patched.FindIndex(key => key == own ? _current == Triggers.Itself : IsRepeated(key));
        if (patched.Exists(key => key != own)) _patchedOthers = [.. patched.Where(key => key != own)];
        if (repeated < 0) return null;
        _repeatedAt = now;
        if (++_patchCount < PatchesMax) return null;
        var subject = patched[repeated];
        return ReconcileLoop.Of(subject, $"keeps changing {ObjectLabel.Of(subject.Resource, subject.Name)}; look for a "
            + "value that differs each time, such as the current time, or for a second controller that writes the same "
            + "field");

        bool IsRepeated(ResourceKey key) =>
            (_current & ~Triggers.Itself) == Triggers.PatchedObject && _patchedOthers.Contains(key);
    }

    // In a fight over the object's own fields, the rival undoes each patch, to a content that was seen before.
    private bool IsChangedByUser(ResourceObject item)
    {
        if (item.ResourceVersion == _seenRevision) return false;
        _seenRevision = item.ResourceVersion;
        var previous = _content;
        var content = HashOf(item);
        _content = content;
        if (_knownContents.Count >= ContentsMax) _knownContents.Clear();
        var isKnown = !_knownContents.Add(content);
        if (previous is null || content == previous || item.ResourceVersion == _ownRevision) return false;
        var isUndone = isKnown && _hasPatchedOwnSpec;
        _hasPatchedOwnSpec = false;
        return !isUndone;
    }

    private static int HashOf(ResourceObject item)
    {
        var document = item.ToDocument();
        document.Remove("status");
        document.Metadata().RemoveAll((name, _) => name is "resourceVersion" or "generation" or "managedFields");
        return document.ToJsonString().GetHashCode(StringComparison.Ordinal);
    }

    private void Reset()
    {
        _loop = null;
        _delay = TimeSpan.Zero;
        _patchCount = 0;
        _creates.Reset();
    }
}
