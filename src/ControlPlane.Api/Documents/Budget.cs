namespace ControlPlane.Api.Documents;

/// <summary>
/// The remaining cost budget for validating an object. One step takes about as long as reading a field or ten
/// characters.
/// </summary>
internal sealed class Budget(long stepCount)
{
    public long Left { get; private set; } = stepCount;

    public bool IsSpent => Left < 0;

    /// <returns>False if the budget is exhausted.</returns>
    public bool Spend(long stepCount)
    {
        Left = stepCount > Left ? -1 : Left - stepCount;
        return Left >= 0;
    }
}
