using ControlPlane.Harness.Histories;

namespace ControlPlane.Nemesis;

/// <summary>Pure checks of a finished run, which map the clients' observations to violations.</summary>
internal static class Findings
{
    /// <summary>
    /// Checks that every acknowledged change appears in the watched history with the acknowledged revision and value.
    /// </summary>
    public static IEnumerable<string> LostWrites(IEnumerable<KeyChange> acknowledged, ChangeHistory history)
    {
        var lost = acknowledged.Where(
            change => !history.TryGet(change.Revision, change.Key, out var value) || value != change.Value).ToList();
        if (lost.Count > 0)
        {
            var first = lost.OrderBy(change => change.Revision).Take(5).Select(change => $"  {change}\n");
            yield return $"{lost.Count} acknowledged writes are lost, the first ones:\n{string.Concat(first)}";
        }
    }

    /// <summary>Merges the events of all watchers, and reports contradictions between them as violations.</summary>
    public static (ChangeHistory History, IReadOnlyList<string> Contradictions) Merge(IEnumerable<WatchRecord> watches)
    {
        var history = new ChangeHistory();
        var contradictions = new List<string>();
        foreach (var watch in watches)
        {
            foreach (var receipt in watch.Receipts.OfType<Receipt.Changed>())
            {
                if (history.Add(receipt.Change) is { } contradiction)
                {
                    contradictions.Add($"watcher {watch.Name}: {contradiction}");
                }
            }
        }

        return (history, contradictions);
    }

    public static IEnumerable<string> Watches(
        IEnumerable<WatchRecord> watches, ChangeHistory history, long compactedRevision) =>
        watches.Select(watch => WatchChecker.Check(watch, history, compactedRevision)).OfType<string>();

    public static IEnumerable<string> Calls(IEnumerable<Call> calls)
    {
        var verdict = LinearizabilityChecker.Check(calls);
        if (verdict is not Verdict.Linearizable) yield return verdict.ToString()!;
    }
}
