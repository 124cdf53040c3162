namespace ControlPlane.Harness.Histories;

/// <summary>Checks whether a history is linearizable.</summary>
/// <remarks>
/// Pure. Keys are checked separately, so the cost grows with the number of concurrent calls on one key, not with the
/// length of the run. Use short-lived keys with few clients.
/// </remarks>
public static class LinearizabilityChecker
{
    // A million configurations take about 60 MB and a second. A key that needs more has too many clients to check.
    private const int ConfigurationCountMax = 4_000_000;

    /// <param name="configurationCountMax">The maximum number of search states per key.</param>
    public static Verdict Check(IEnumerable<Call> history, int configurationCountMax = ConfigurationCountMax)
    {
        var keyCount = 0;
        var callCount = 0;
        foreach (var key in history.GroupBy(call => call.Key).OrderBy(key => key.Key, StringComparer.Ordinal))
        {
            var calls = key.ToList();
            switch (IsLinearizable(calls, configurationCountMax))
            {
                case null: return new Verdict.Undecided(key.Key, calls.Count, configurationCountMax);
                case false: return new Verdict.NotLinearizable(key.Key, Reduction.Of(calls));
            }

            keyCount++;
            callCount += calls.Count;
        }

        return new Verdict.Linearizable(keyCount, callCount);
    }

    /// <summary>Checks the calls of one key. Returns null if the search reaches its limit.</summary>
    internal static bool? IsLinearizable(
        IReadOnlyCollection<Call> calls, int configurationCountMax = ConfigurationCountMax)
    {
        if (IsList(calls))
        {
            var relevant = ListSpecification.Relevant(calls);
            return new OrderSearch(relevant, new ListSpecification(relevant)).Run(configurationCountMax);
        }
        else
        {
            var relevant = RegisterSpecification.Relevant(calls);
            return new OrderSearch(relevant, new RegisterSpecification(relevant)).Run(configurationCountMax);
        }
    }

    internal static bool IsList(IEnumerable<Call> calls) =>
        calls.Any(call => call.Request is Request.Append || call.Outcome is Outcome.Listed);
}
