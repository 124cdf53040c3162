namespace ControlPlane.Harness.Histories;

/// <summary>Shrinks a non-linearizable history to a readable counterexample.</summary>
internal static class Reduction
{
    /// <param name="calls">The non-linearizable calls of one key.</param>
    /// <returns>A subset that is still not linearizable, in invocation order.</returns>
    public static IReadOnlyList<Call> Of(IReadOnlyList<Call> calls)
    {
        var kept = ShortestPrefix(calls);
        // Remove large chunks first, because conflicting calls are usually close together.
        for (var size = (kept.Count + 1) / 2; size > 0; size /= 2)
        {
            for (var start = 0; start < kept.Count;)
            {
                var without = Without(kept, kept.GetRange(start, Math.Min(size, kept.Count - start)));
                if (without.Count < kept.Count && LinearizabilityChecker.IsLinearizable(without) == false)
                {
                    kept = without;
                }
                else start += size;
            }
        }

        return [.. kept.Where(call => call.Outcome is not Outcome.Rejected).OrderBy(call => call.InvokedMicroseconds)];
    }

    // Every prefix of a linearizable history is linearizable, so a binary search finds the first violation.
    private static List<Call> ShortestPrefix(IReadOnlyList<Call> calls)
    {
        var times = calls.Select(call => call.ReturnedMicroseconds)
            .Where(time => time != Call.Never).Distinct().Order().ToList();
        var first = 0;
        var last = times.Count - 1;
        while (first < last)
        {
            var middle = (first + last) / 2;
            if (LinearizabilityChecker.IsLinearizable(At(calls, times[middle])) == false) last = middle;
            else first = middle + 1;
        }

        return At(calls, times[first]);
    }

    private static List<Call> At(IEnumerable<Call> calls, long time) =>
        [.. calls.Where(call => call.InvokedMicroseconds <= time).Select(call => call.SeenAt(time))];

    // Removing a read preserves linearizability. So does removing a write together with all calls that observed its
    // value. Appends stay, because every later read observes them.
    private static List<Call> Without(List<Call> calls, IEnumerable<Call> dropped)
    {
        var left = new HashSet<Call>(calls, ReferenceEqualityComparer.Instance);
        var toDrop = new Stack<Call>(dropped.Where(call => call.Request is not Request.Append));
        while (toDrop.TryPop(out var call))
        {
            if (!left.Remove(call) || call.Request is Request.Read || call.Outcome is Outcome.Found) continue;
            var written = RegisterSpecification.WrittenValue(call);
            foreach (var observer in left.Where(
                other => RegisterSpecification.SeenValue(other) is (true, var value) && value == written))
            {
                toDrop.Push(observer);
            }
        }

        return [.. calls.Where(left.Contains)];
    }
}
