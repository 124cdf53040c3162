using System.Diagnostics;

namespace ControlPlane.Nemesis.Network;

/// <summary>
/// The faults on traffic from one member to another, regardless of which opened the connection. Set by the schedule and
/// read by every pump.
/// </summary>
internal sealed class Link
{
    private readonly Lock _lock = new();
    private TaskCompletionSource _open = Opened();
    private long _freeAt;

    /// <summary>True if existing and new connections are reset.</summary>
    public bool IsCut { get; private set; }

    /// <summary>
    /// True if data, FINs and resets are held, as in a network that drops packets. They arrive after the heal, or
    /// never.
    /// </summary>
    public bool IsSilent { get; private set; }

    public TimeSpan Delay { get; private set; }

    /// <summary>The bandwidth limit, or 0 for none.</summary>
    public int BytesPerSecond { get; private set; }

    public void Cut() => IsCut = true;

    public void Silence()
    {
        lock (_lock)
        {
            if (IsSilent) return;
            IsSilent = true;
            _open = new(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }

    public void Slow(TimeSpan delay, int bytesPerSecond)
    {
        Delay = delay;
        BytesPerSecond = bytesPerSecond;
    }

    public void Heal()
    {
        lock (_lock)
        {
            IsCut = false;
            IsSilent = false;
            Delay = TimeSpan.Zero;
            BytesPerSecond = 0;
            _open.TrySetResult();
        }
    }

    /// <summary>Completes when the link passes traffic.</summary>
    public async Task OpenAsync(CancellationToken stop)
    {
        while (IsSilent)
        {
            Task open;
            lock (_lock) open = _open.Task;
            await open.WaitAsync(stop);
        }
    }

    /// <summary>Returns the time at which this many bytes, sent now, are delivered.</summary>
    public long DueAt(int byteCount)
    {
        var now = Stopwatch.GetTimestamp();
        lock (_lock)
        {
            var sent = BytesPerSecond == 0 ? 0 : Stopwatch.Frequency * byteCount / BytesPerSecond;
            _freeAt = Math.Max(now, _freeAt) + sent;
            return _freeAt + (long)(Delay.TotalSeconds * Stopwatch.Frequency);
        }
    }

    public override string ToString() => IsCut ? "cut" : IsSilent ? "silent" : Delay > TimeSpan.Zero
        || BytesPerSecond > 0 ? $"slow ({Delay.TotalMilliseconds} ms, {BytesPerSecond} B/s)" : "open";

    private static TaskCompletionSource Opened()
    {
        var open = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        open.SetResult();
        return open;
    }
}
