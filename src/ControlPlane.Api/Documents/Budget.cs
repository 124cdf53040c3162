namespace ControlPlane.Api.Documents;

/// <summary>The work that the validation of an object may still do. A step takes about as long as reading a field, or
/// ten characters.</summary>
internal sealed class Budget(long stepCount)
{
    public long Left { get; private set; } = stepCount;

    public bool IsSpent => Left < 0;

    /// <returns>False: nothing is left.</returns>
    public bool Spend(long stepCount)
    {
        Left = stepCount > Left ? -1 : Left - stepCount;
        return Left >= 0;
    }
}
