using System.Collections.Concurrent;

namespace ControlPlane.Etcd.Watches;

/// <summary>Periodically triggers progress notifications on watch streams.</summary>
internal sealed class ProgressNotifier : IDisposable
{
    private readonly ConcurrentDictionary<WatchStream, bool> _streams = [];
    private readonly ITimer _timer;

    public ProgressNotifier(TimeProvider time, TimeSpan interval) =>
        _timer = time.CreateTimer(_ => Tick(), null, interval, interval);

    /// <summary>Registers a stream until the result is disposed.</summary>
    public IDisposable Register(WatchStream stream)
    {
        _streams.TryAdd(stream, true);
        return new Registration(this, stream);
    }

    public void Dispose() => _timer.Dispose();

    private void Tick()
    {
        foreach (var stream in _streams.Keys) stream.NotifyProgress();
    }

    private sealed class Registration(ProgressNotifier clock, WatchStream stream) : IDisposable
    {
        public void Dispose() => clock._streams.TryRemove(stream, out _);
    }
}
