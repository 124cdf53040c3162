namespace ControlPlane.TraceReplay;

/// <summary>The placement policies that a simulation can use.</summary>
internal enum PackingPolicy
{
    /// <summary>The scheduler's policy, which learns which leftover capacity typical pods can use.</summary>
    Prices,

    /// <summary>Chooses the node with the least capacity left over.</summary>
    BestFit,
}
