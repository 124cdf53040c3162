namespace ControlPlane.Api.Documents;

/// <summary>
/// The remaining cost budget for validating an object. One step takes about as long as reading a field or ten
/// characters.
/// </summary>
internal sealed class Budget(long stepCount)
{
    public long Remaining { get; private set; } = stepCount;

    public bool IsExhausted => Remaining < 0;

    /// <returns>False if the budget is exhausted.</returns>
    public bool Spend(long stepCount)
    {
        Remaining = stepCount > Remaining ? -1 : Remaining - stepCount;
        return Remaining >= 0;
    }
}
