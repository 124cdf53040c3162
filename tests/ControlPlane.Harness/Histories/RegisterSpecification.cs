namespace ControlPlane.Harness.Histories;

/// <summary>A register that holds one value and is initially empty.</summary>
internal sealed class RegisterSpecification : ISpecification
{
    private const int Nothing = 0;
    private readonly Dictionary<string, int> _numbers = [];
    private readonly Step[] _steps;

    public RegisterSpecification(IReadOnlyList<Call> calls) => _steps = [.. calls.Select(StepOf)];

    public int Initial => Nothing;

    public int Apply(int state, int call)
    {
        var step = _steps[call];
        if (step.Required is { } required && required != state) return ISpecification.Impossible;
        if (step.Excluded == state) return ISpecification.Impossible;
        return step.Written ?? state;
    }

    /// <summary>
    /// Drops irrelevant calls. An unobserved write of unknown outcome can be dropped, because that changes only states
    /// that no client read. Each one that remains is a candidate at every later step of the search.
    /// </summary>
    public static List<Call> Relevant(IEnumerable<Call> calls)
    {
        var kept = calls.Where(call => call.Outcome is not Outcome.Rejected
            && (call.IsCertain || call.Request is not Request.Read)).ToList();
        while (true)
        {
            var seen = kept.Select(SeenValue).Select(value => value.Value).OfType<string>().ToHashSet();
            var seesNothing = kept.Any(call => SeenValue(call) is (true, null));
            var before = kept.Count;
            kept.RemoveAll(call => call.Outcome is Outcome.Unknown
                && !(WrittenValue(call) is { } value ? seen.Contains(value) : seesNothing));
            if (kept.Count == before) return kept;
        }
    }

    /// <summary>The value that the register must have held for the call to have its outcome.</summary>
    public static (bool IsSeen, string? Value) SeenValue(Call call) => call switch
    {
        { Outcome: Outcome.Found found } => (true, found.Value),
        { Request: Request.CompareAndSet compare } => (true, compare.Expected),
        _ => (false, null),
    };

    public static string? WrittenValue(Call call) => call.Request switch
    {
        Request.Write write => write.Value,
        Request.CompareAndSet set => set.Value,
        _ => null,
    };

    private Step StepOf(Call call) => (call.Request, call.Outcome) switch
    {
        (Request.Read, Outcome.Found found) => new(NumberOf(found.Value), null, null),
        (Request.Write write, Outcome.Done or Outcome.Unknown) => new(null, null, NumberOf(write.Value)),
        (Request.CompareAndSet set, Outcome.Done or Outcome.Unknown) =>
            new(NumberOf(set.Expected), null, NumberOf(set.Value)),
        (Request.CompareAndSet set, Outcome.Found found) => new(NumberOf(found.Value), NumberOf(set.Expected), null),
        _ => throw new ArgumentException($"not an call of a register: {call}"),
    };

    private int NumberOf(string? value)
    {
        if (value is null) return Nothing;
        if (_numbers.TryGetValue(value, out var number)) return number;
        _numbers.Add(value, _numbers.Count + 1);
        return _numbers.Count;
    }

    /// <param name="Required">The required state, or null for any.</param>
    /// <param name="Excluded">A state in which the call is invalid.</param>
    /// <param name="Written">The next state, or null if it is unchanged.</param>
    private readonly record struct Step(int? Required, int? Excluded, int? Written);
}
