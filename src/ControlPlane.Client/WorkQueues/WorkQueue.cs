using System.Threading.Channels;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Client.WorkQueues;

/// <summary>
/// A deduplicating work queue, like client-go's. A key is never processed by two workers at once. If it is added while
/// being processed, it is queued again after <see cref="Done"/>, so no change is missed. Thread-safe.
/// </summary>
/// <remarks>
/// Call <see cref="Done"/> for every dequeued key. Before that, call <see cref="AddAfterFailure"/> on failure or
/// <see cref="Forget"/> on success.
/// </remarks>
public sealed class WorkQueue<TKey> : IDisposable where TKey : notnull
{
    private readonly Lock _lock = new();
    private readonly Channel<TKey> _ready = Channel.CreateUnbounded<TKey>(
        new() { AllowSynchronousContinuations = false });
    private readonly HashSet<TKey> _waiting = [];
    private readonly HashSet<TKey> _processing = [];
    private readonly Dictionary<TKey, int> _failures = [];
    private readonly Dictionary<TKey, long> _dueTimes = [];
    private readonly PriorityQueue<TKey, long> _delayed = new();
    private readonly Backoff _backoff;
    private readonly TimeProvider _time;
    private readonly Random _random;
    private readonly int _countMax;
    private readonly ITimer _timer;
    private bool _isCompleted;

    /// <summary>Creates a queue.</summary>
    /// <param name="countMax">
    /// The maximum number of waiting keys, including delayed ones. Keys are object names, so the number of objects is a
    /// natural bound.
    /// </param>
    /// <param name="time">Defaults to the system clock.</param>
    /// <param name="chance">The random source for jitter. Defaults to <c>Random.Shared</c>.</param>
    public WorkQueue(Backoff? backoff = null, int countMax = 1 << 20, TimeProvider? time = null, Random? chance = null)
    {
        _backoff = backoff ?? Backoff.Work;
        _countMax = countMax;
        _time = time ?? TimeProvider.System;
        _random = chance ?? Random.Shared;
        _timer = _time.CreateTimer(_ => ReleaseDue(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The number of keys ready for a worker, excluding delayed and in-progress keys.</summary>
    public int Count
    {
        get
        {
            lock (_lock) return _ready.Reader.Count;
        }
    }

    /// <summary>The number of delayed keys.</summary>
    public int DelayedCount
    {
        get
        {
            lock (_lock) return _dueTimes.Count;
        }
    }

    /// <summary>The number of keys being processed.</summary>
    public int TakenCount
    {
        get
        {
            lock (_lock) return _processing.Count;
        }
    }

    /// <summary>Enqueues a key unless it is already waiting.</summary>
    /// <returns>False if the key was dropped because the queue is full or completed.</returns>
    public bool Add(TKey key)
    {
        lock (_lock) return AddLocked(key);
    }

    /// <summary>Enqueues a key after a delay. If the key is already delayed, the earlier time wins.</summary>
    /// <returns>The same as <see cref="Add"/>.</returns>
    public bool AddAfter(TKey key, TimeSpan delay)
    {
        lock (_lock)
        {
            if (delay <= TimeSpan.Zero) return AddLocked(key);
            if (_isCompleted) return false;
            var due = _time.GetTimestamp() + ToTimestamp(delay);
            if (_dueTimes.TryGetValue(key, out var earlier))
            {
                if (earlier <= due) return true;
            }
            else if (_waiting.Count + _dueTimes.Count >= _countMax)
            {
                return false;
            }

            // Any later entry stays in the heap and is skipped as stale, because its time no longer matches.
            _dueTimes[key] = due;
            _delayed.Enqueue(key, due);
            SetTimer();
            return true;
        }
    }

    /// <summary>
    /// Enqueues a key after its backoff delay, which grows with each call until <see cref="Forget"/>.
    /// </summary>
    /// <returns>The delay.</returns>
    public TimeSpan AddAfterFailure(TKey key)
    {
        TimeSpan delay;
        lock (_lock)
        {
            var failures = _failures[key] = _failures.GetValueOrDefault(key) + 1;
            delay = _backoff.After(failures, _random.NextDouble());
        }

        AddAfter(key, delay);
        return delay;
    }

    /// <summary>Returns the number of consecutive failures of a key.</summary>
    public int FailuresOf(TKey key)
    {
        lock (_lock) return _failures.GetValueOrDefault(key);
    }

    /// <summary>Resets a key's backoff, after it succeeded or its object was deleted.</summary>
    public void Forget(TKey key)
    {
        lock (_lock) _failures.Remove(key);
    }

    /// <summary>Waits for a key and dequeues it.</summary>
    /// <exception cref="ChannelClosedException">The queue is completed and empty.</exception>
    public async ValueTask<TKey> DequeueAsync(CancellationToken cancellationToken)
    {
        var key = await _ready.Reader.ReadAsync(cancellationToken);
        MarkProcessing(key);
        return key;
    }

    /// <summary>Dequeues a key if one is ready.</summary>
    public bool TryTake([System.Diagnostics.CodeAnalysis.MaybeNullWhen(false)] out TKey key)
    {
        if (!_ready.Reader.TryRead(out key)) return false;
        MarkProcessing(key);
        return true;
    }

    /// <summary>Marks a key as processed. If it was added in the meantime, it is queued again.</summary>
    public void Done(TKey key)
    {
        lock (_lock)
        {
            Invariant.That(_processing.Remove(key));
            if (_waiting.Contains(key)) _ready.Writer.TryWrite(key);
            if (_isCompleted) CompleteWhenDrained();
        }
    }

    /// <summary>
    /// Shuts the queue down. New and delayed keys are dropped, and the queue closes once the waiting keys are drained.
    /// </summary>
    public void Complete()
    {
        lock (_lock)
        {
            _isCompleted = true;
            _dueTimes.Clear();
            _delayed.Clear();
            CompleteWhenDrained();
        }
    }

    public void Dispose()
    {
        Complete();
        _timer.Dispose();
    }

    private bool AddLocked(TKey key)
    {
        if (_isCompleted) return false;
        if (_waiting.Contains(key)) return true;
        if (_waiting.Count + _dueTimes.Count >= _countMax) return false;
        _waiting.Add(key);
        if (!_processing.Contains(key)) _ready.Writer.TryWrite(key);
        return true;
    }

    private void MarkProcessing(TKey key)
    {
        lock (_lock)
        {
            // An Add between the channel read and this point is a no-op. That is safe, because processing has not
            // started yet.
            _waiting.Remove(key);
            _processing.Add(key);
        }
    }

    private void CompleteWhenDrained()
    {
        // A key that was added while being processed must be queued once more before the channel closes.
        foreach (var key in _waiting)
        {
            if (_processing.Contains(key)) return;
        }

        _ready.Writer.TryComplete();
    }

    private void ReleaseDue()
    {
        lock (_lock)
        {
            var now = _time.GetTimestamp();
            while (_delayed.TryPeek(out var key, out var due) && due <= now)
            {
                _delayed.Dequeue();
                if (!_dueTimes.TryGetValue(key, out var current) || current != due) continue;
                _dueTimes.Remove(key);
                AddLocked(key);
            }

            SetTimer();
        }
    }

    private void SetTimer()
    {
        if (!_delayed.TryPeek(out _, out var due)) return;
        var wait = _time.GetElapsedTime(_time.GetTimestamp(), due);
        // Round up to whole milliseconds. A timer that fired early would find nothing due and spin.
        var milliseconds = (long)Math.Ceiling(Saturating.TimerWait(wait).TotalMilliseconds);
        _timer.Change(new TimeSpan(milliseconds * TimeSpan.TicksPerMillisecond), Timeout.InfiniteTimeSpan);
    }

    private long ToTimestamp(TimeSpan delay) =>
        (long)Math.Min(delay.TotalSeconds * _time.TimestampFrequency, long.MaxValue / 4);
}
