namespace ControlPlane.Harness.Histories;

/// <summary>
/// The revisions that some watcher covered. Excludes those that were reported to every watcher as compacted, and those
/// that no watcher has reached.
/// </summary>
/// <remarks>Pure. A write acknowledged at an uncovered revision is checked only by the reads of its key.</remarks>
public sealed class WatchCoverage
{
    private readonly IReadOnlyList<Range> _ranges;

    /// <param name="watches">Watches of the same keys.</param>
    public WatchCoverage(IEnumerable<WatchRecord> watches) => _ranges = [.. watches.SelectMany(RangesOf)];

    public bool Includes(long revision) => _ranges.Any(range => range.From <= revision && revision <= range.Through);

    private static IEnumerable<Range> RangesOf(WatchRecord watch)
    {
        var from = watch.FromRevision;
        var through = from - 1;
        foreach (var receipt in watch.Receipts)
        {
            switch (receipt)
            {
                case Receipt.Changed(var change):
                    through = Math.Max(through, change.Revision);
                    break;
                case Receipt.Compacted(var floor):
                    yield return new(from, through);
                    from = floor;
                    through = floor - 1;
                    break;
            }
        }

        yield return new(from, through);
    }

    private readonly record struct Range(long From, long Through);
}
