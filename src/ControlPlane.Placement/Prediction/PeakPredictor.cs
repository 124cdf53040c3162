namespace ControlPlane.Placement.Prediction;

/// <summary>One pod's request and past usage of one resource, in the same unit.</summary>
/// <param name="Usage">One value per period, newest first. Negative where the pod was not measured.</param>
/// <param name="Lends">False if the pod counts at no less than its request, because it is new or has opted out.</param>
public sealed record PodHistory(long Request, long[] Usage, bool Lends);

/// <summary>
/// Predicts the peak usage of a node's pods: the highest sum of the last ten hours, plus 5% of the requests (ADR 133).
/// Pods rarely peak together, so this frees more than the sum of their own peaks.
/// </summary>
public static class PeakPredictor
{
    /// <summary>The number of periods that count. A period lasts five minutes by default.</summary>
    public const int WindowPeriods = 120;

    private const int MarginDivisor = 20;

    /// <returns>The predicted peak, which exceeds the requests if the pods do.</returns>
    public static long Predict(IEnumerable<PodHistory> pods)
    {
        var sums = new long[WindowPeriods];
        var isMeasured = new bool[WindowPeriods];
        long lent = 0;
        foreach (var (request, usage, mayLend) in pods)
        {
            var peak = usage.Take(WindowPeriods).DefaultIfEmpty(-1).Max();
            var lends = mayLend && peak >= 0;
            if (lends) lent += request;
            for (var age = 0; age < WindowPeriods; age++)
            {
                // Assume that a pod was at its peak whenever another one was measured without it.
                var isKnown = age < usage.Length && usage[age] >= 0;
                var used = isKnown ? usage[age] : peak;
                isMeasured[age] |= isKnown;
                sums[age] += lends ? used : Math.Max(used, request);
            }
        }

        return sums.Where((_, age) => isMeasured[age]).DefaultIfEmpty(sums[0]).Max() + (lent / MarginDivisor);
    }
}
