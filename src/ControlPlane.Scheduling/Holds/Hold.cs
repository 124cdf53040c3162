namespace ControlPlane.Scheduling.Holds;

/// <summary>
/// Capacity on known nodes that is allocated to work which cannot start yet, because other pods still occupy it. It
/// is a view of the state, and valid for one call of <see cref="TryStart"/>.
/// </summary>
internal abstract class Hold
{
    /// <summary>Whether its owner still wants the capacity, and its queue and nodes still admit the owner.</summary>
    protected abstract bool IsPossible { get; }

    /// <summary>Whether waiting can help. Asked only if it <see cref="IsPossible"/>.</summary>
    protected abstract bool CanBecomeFree { get; }

    /// <summary>Starts the owner if it fits now. Otherwise keeps the hold, or ends it if waiting cannot help.</summary>
    /// <returns>Whether the owner starts.</returns>
    public bool TryStart()
    {
        var isPossible = IsPossible;
        if (isPossible && (TryStartInPlace() || TryStartElsewhere())) return true;
        if (!isPossible || !CanBecomeFree) Release();
        return false;
    }

    /// <summary>Frees the capacity. Its owner waits like any other.</summary>
    public abstract void Release();

    protected abstract bool TryStartInPlace();

    /// <summary>A victim can take an hour to exit, and another node can become free meanwhile.</summary>
    protected virtual bool TryStartElsewhere() => false;
}
