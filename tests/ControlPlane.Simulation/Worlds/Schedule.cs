namespace ControlPlane.Simulation.Worlds;

/// <summary>The event queue in virtual time. Events with equal times run in scheduling order.</summary>
internal sealed class Schedule
{
    // The key is the time in microseconds followed by a sequence number, so one comparison orders both. No run exceeds
    // 16 million events or twelve days.
    private const int NumberBits = 24;

    private readonly PriorityQueue<Action, ulong> _events = new();
    private ulong _number;

    /// <summary>The microseconds since the start.</summary>
    public long Now { get; private set; }

    /// <summary>The number of events that have run.</summary>
    public long StepCount { get; private set; }

    public void After(long microseconds, Action action)
    {
        if (microseconds < 0)
        {
            throw new ArgumentOutOfRangeException(nameof(microseconds), microseconds, "time does not go back");
        }

        if (_number >> NumberBits != 0)
        {
            throw new InvalidOperationException("a run of more than 16 million events; make it shorter");
        }

        _events.Enqueue(action, ((ulong)(Now + microseconds) << NumberBits) | _number++);
    }

    public bool TryStep()
    {
        if (!_events.TryDequeue(out var action, out var when)) return false;
        Now = (long)(when >> NumberBits);
        StepCount++;
        action();
        return true;
    }
}
