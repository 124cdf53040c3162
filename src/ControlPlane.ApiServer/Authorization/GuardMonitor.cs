namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// Shows the current policy to all of a server's guards every second. Its one timer runs only while there are guards.
/// Thread-safe.
/// </summary>
internal sealed class GuardMonitor(Func<RbacPolicy> policy, TimeProvider time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly HashSet<AccessGuard> _guards = [];
    private ITimer? _timer;

    public void Add(AccessGuard guard)
    {
        lock (_guards)
        {
            _guards.Add(guard);
            if (_timer is not null) return;
            // The timer outlives the request that starts it, and must not keep that request's context.
            using var suppressed = ExecutionContext.SuppressFlow();
            _timer = time.CreateTimer(static self => ((GuardMonitor)self!).CheckAll(), this, Interval, Interval);
        }
    }

    public void Remove(AccessGuard guard)
    {
        lock (_guards)
        {
            if (!_guards.Remove(guard) || _guards.Count > 0) return;
            _timer!.Dispose();
            _timer = null;
        }
    }

    private void CheckAll()
    {
        AccessGuard[] guards;
        lock (_guards) guards = [.. _guards];
        var current = policy();
        foreach (var guard in guards) guard.Check(current);
    }
}
