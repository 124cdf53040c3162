using ControlPlane.Etcd.Keys;

namespace ControlPlane.Etcd.Watches;

/// <summary>
/// Finds the watches that match a key. Single-key watches are hashed, and watches on the same range are tested
/// together.
/// </summary>
/// <remarks>
/// Not thread-safe. A change costs one lookup plus one comparison per distinct range, regardless of the number of
/// watches.
/// </remarks>
internal sealed class WatchIndex
{
    private readonly Dictionary<ReadOnlyMemory<byte>, HashSet<Watch>> _ofKeys = new(ByteKeyComparer.Comparer);
    private readonly Dictionary<ReadOnlyMemory<byte>, HashSet<Watch>>.AlternateLookup<ReadOnlySpan<byte>> _ofKey;
    private readonly List<(KeyRange Range, HashSet<Watch> Watches)> _ofRanges = [];

    public WatchIndex() => _ofKey = _ofKeys.GetAlternateLookup<ReadOnlySpan<byte>>();

    public int Count { get; private set; }

    public IEnumerable<Watch> All =>
        _ofKeys.Values.Concat(_ofRanges.Select(one => one.Watches)).SelectMany(watches => watches);

    public void Add(Watch watch)
    {
        if (!GetBucket(watch, create: true)!.Add(watch)) return;
        Count++;
    }

    public void Remove(Watch watch)
    {
        if (GetBucket(watch, create: false) is not { } watches || !watches.Remove(watch)) return;
        Count--;
        if (watches.Count > 0) return;
        if (watch.Range.End is null) _ofKeys.Remove(watch.Range.Key);
        else _ofRanges.RemoveAll(one => ReferenceEquals(one.Watches, watches));
    }

    public void Clear()
    {
        _ofKeys.Clear();
        _ofRanges.Clear();
        Count = 0;
    }

    /// <summary>Adds every watch whose range contains <paramref name="key"/> to <paramref name="found"/>.</summary>
    public void Find(ReadOnlySpan<byte> key, List<Watch> found)
    {
        if (_ofKey.TryGetValue(key, out var ofKey)) found.AddRange(ofKey);
        foreach (var (range, watches) in _ofRanges)
        {
            if (range.Contains(key)) found.AddRange(watches);
        }
    }

    private HashSet<Watch>? GetBucket(Watch watch, bool create)
    {
        HashSet<Watch>? watches;
        if (watch.Range.End is not { } end)
        {
            if (!_ofKeys.TryGetValue(watch.Range.Key, out watches) && create)
            {
                _ofKeys.Add(watch.Range.Key, watches = []);
            }

            return watches;
        }

        foreach (var (range, those) in _ofRanges)
        {
            if (range.Key.Span.SequenceEqual(watch.Range.Key.Span) && range.End!.Value.Span.SequenceEqual(end.Span))
            {
                return those;
            }
        }

        if (!create) return null;
        _ofRanges.Add((watch.Range, watches = []));
        return watches;
    }
}
