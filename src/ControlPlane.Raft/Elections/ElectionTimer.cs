namespace ControlPlane.Raft.Elections;

/// <summary>
/// The election timer. Counts ticks since the last leader contact, against a randomized timeout derived from the seed.
/// </summary>
internal sealed class ElectionTimer
{
    private readonly int _electionTicks;
    private ulong _state;
    private int _timeoutTicks;
    private int _sinceLeaderTicks;

    public ElectionTimer(int electionTicks, ulong seed)
    {
        _electionTicks = electionTicks;
        _state = seed;
        _sinceLeaderTicks = electionTicks;
        ResetRandomized();
    }

    public int Elapsed { get; private set; }

    public bool IsExpired => Elapsed >= _timeoutTicks;

    /// <summary>
    /// True if a leader of any term made contact within the minimum election timeout. Vote requests are ignored
    /// meanwhile.
    /// </summary>
    public bool HasRecentLeader => _sinceLeaderTicks < _electionTicks;

    public void Tick()
    {
        Elapsed++;
        if (_sinceLeaderTicks < _electionTicks) _sinceLeaderTicks++;
    }

    /// <summary>Resets the timer after a message from the leader.</summary>
    public void OnLeaderContact()
    {
        Elapsed = 0;
        _sinceLeaderTicks = 0;
    }

    /// <summary>Discards the last leader contact, so that vote requests are accepted again.</summary>
    public void ForgetLeader() => _sinceLeaderTicks = _electionTicks;

    /// <summary>Resets the timer and keeps the current timeout.</summary>
    public void Restart() => Elapsed = 0;

    /// <summary>Resets the timer with a new random timeout, so that split votes do not repeat indefinitely.</summary>
    public void ResetRandomized()
    {
        Elapsed = 0;
        _timeoutTicks = _electionTicks + (int)(NextRandom() % (ulong)_electionTicks);
    }

    // SplitMix64 (Steele, Lea and Flood, OOPSLA 2014): good enough for jitter, and identical on every platform.
    private ulong NextRandom()
    {
        _state += 0x9E3779B97F4A7C15;
        var z = _state;
        z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
        z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
        return z ^ (z >> 31);
    }
}
