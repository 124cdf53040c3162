using System.Diagnostics;
using System.Text.Json;
using ControlPlane.Api.Control;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Controllers.Runtime.Plugins;

/// <summary>
/// Finds the object that hung or crashed a plug-in, and sets it aside with backoff (ADR 43). If several objects were in
/// progress at a crash, each becomes a suspect. Suspects run one at a time, so the next crash identifies the culprit.
/// Thread-safe.
/// </summary>
public sealed class FaultIsolator : IDisposable
{
    /// <summary>A reconcile must not block, so it normally takes milliseconds.</summary>
    internal static readonly TimeSpan ReconcileTimeout = TimeSpan.FromSeconds(5);

    // Each retry may cost all other objects a restart, so the delay grows fourfold.
    private static readonly TimeSpan[] Delays =
    [
        TimeSpan.FromSeconds(15), TimeSpan.FromMinutes(1), TimeSpan.FromMinutes(4), TimeSpan.FromMinutes(16),
        TimeSpan.FromHours(1),
    ];

    // Drops the records of objects that were deleted while the plug-in was not running.
    private static readonly TimeSpan Retention = TimeSpan.FromDays(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Controller, string Subject), Fault> _faults = [];
    private readonly HashSet<Fault> _reported = [];
    private readonly string? _path;
    private readonly string _codeVersion;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly CrashJournal? _journal;
    private PluginWork? _onTrial;

    /// <param name="path">The start of the paths of its two files, or null to remember nothing after an exit.</param>
    /// <param name="codeVersion">Identifies the plug-in's code. The faults of other code are forgotten.</param>
    /// <param name="lastExit">How the previous process ended, or null if that is unknown.</param>
    public FaultIsolator(string? path, string codeVersion, string? lastExit, TimeProvider time, ILogger logger)
    {
        _codeVersion = codeVersion;
        _time = time;
        _logger = logger;
        if (path is null) return;
        try
        {
            _journal = new($"{path}.journal", logger);
            _path = $"{path}.faults";
            if (Load(_path) is { } saved && saved.CodeVersion == codeVersion)
            {
                foreach (var fault in saved.Faults.Where(fault => fault.Until + Retention > time.GetUtcNow()))
                {
                    _faults[KeyOf(fault.Work)] = fault;
                }

                Blame(_journal.Interrupted, lastExit ?? "a stack overflow, an exit, or out of memory");
            }

            Save();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            logger.JournalFailed(error, path);
        }
    }

    /// <summary>
    /// Called with a message after a reconcile has timed out, to end the process. If null, its thread is abandoned.
    /// </summary>
    public Action<string>? OnHang { get; init; }

    /// <summary>The objects that are set aside now, each with the reason.</summary>
    public IReadOnlyList<string> SetAside
    {
        get
        {
            lock (_lock)
            {
                return [.. _faults.Values.Where(fault => fault.Until > _time.GetUtcNow())
                    .Select(fault => $"{fault.Work.Subject}: {fault.Reason}").Order(StringComparer.Ordinal)];
            }
        }
    }

    /// <summary>Declares that the process is about to exit, and that no object is the cause.</summary>
    public void Dispose() => _journal?.Dispose();

    /// <summary>Starts work on an object. If that succeeds, call <see cref="End"/> afterwards.</summary>
    /// <param name="delay">When to try again, if the result is false.</param>
    /// <param name="problem">Why the object is set aside, the first time that it is rejected. Otherwise null.</param>
    internal bool TryBegin(PluginWork work, out TimeSpan delay, out string? problem)
    {
        delay = TimeSpan.Zero;
        problem = null;
        lock (_lock)
        {
            if (!_faults.TryGetValue(KeyOf(work), out var fault)) return true;
            if (fault.Work.Version != work.Version)
            {
                Forget(work.Controller, work.Subject);
                return true;
            }

            delay = fault.Until - _time.GetUtcNow();
            if (delay > TimeSpan.Zero)
            {
                if (_reported.Add(fault))
                {
                    problem = $"{fault.Reason}. It is set aside for {DelayAfter(fault.Strikes).TotalSeconds} s, or"
                        + " until it or the plug-in changes";
                }

                return false;
            }

            delay = TimeSpan.FromMilliseconds(100);
            _onTrial ??= work;
            return _onTrial == work;
        }
    }

    internal void End(PluginWork work)
    {
        lock (_lock)
        {
            if (_onTrial == work) _onTrial = null;
        }
    }

    /// <summary>Clears an object's record, after all of its work has succeeded or it was deleted.</summary>
    internal void Forget(string controller, string subject)
    {
        lock (_lock)
        {
            if (!_faults.Remove((controller, subject), out var fault)) return;
            _reported.Remove(fault);
            Save();
        }
    }

    /// <summary>Lists a call as in progress until the result is disposed.</summary>
    internal IDisposable? TrackCall(PluginWork work) => _journal?.Enter(work with { IsCall = true });

    /// <summary>Runs a reconcile on another thread. Returns null if it timed out, which sets it aside.</summary>
    internal async Task<Plan?> ReconcileAsync(PluginWork work, Func<Plan> reconcile, CancellationToken canceled)
    {
        // The time that it waits for a thread does not count.
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var running = Task.Run(() =>
        {
            started.SetResult();
            using var entry = _journal?.Enter(work);
            return reconcile();
        }, CancellationToken.None);
        await started.Task;
        try
        {
            return await running.WaitAsync(
                Debugger.IsAttached ? Timeout.InfiniteTimeSpan : ReconcileTimeout, _time, canceled);
        }
        catch (TimeoutException) when (!running.IsCompleted)
        {
            var hung = $"has not returned in {ReconcileTimeout.TotalSeconds} s";
            lock (_lock)
            {
                Strike(work, $"its reconcile {hung}");
                Save();
            }

            if (OnHang is null) return null;
            Dispose();
            OnHang($"the reconcile of {work.Subject} {hung}");
            return null;
        }
    }

    private static (string, string) KeyOf(PluginWork work) => (work.Controller, work.Subject);

    private static TimeSpan DelayAfter(int strikes) => Delays[Math.Clamp(strikes, 1, Delays.Length) - 1];

    private static SavedFaults? Load(string path)
    {
        try
        {
            return File.Exists(path) ? JsonSerializer.Deserialize<SavedFaults>(File.ReadAllBytes(path)) : null;
        }
        catch (JsonException)
        {
            // The file is not synced, so a power loss can truncate it.
            return null;
        }
    }

    private void Blame(IReadOnlyList<PluginWork> interrupted, string exit)
    {
        // A call takes long enough to be hit by a kill from outside, so it gets a second attempt even if it was alone.
        var culprit = interrupted is [{ IsCall: false } only] ? only
            : interrupted.FirstOrDefault(work => _faults.ContainsKey(KeyOf(work)));
        foreach (var work in interrupted) _faults.TryAdd(KeyOf(work), new(work, 0, _time.GetUtcNow(), ""));
        if (culprit is null) return;
        Strike(culprit, $"the plug-in crashed during its {(culprit.IsCall ? "call" : "reconcile")} ({exit})");
    }

    private void Strike(PluginWork work, string reason)
    {
        var strikes = (_faults.GetValueOrDefault(KeyOf(work))?.Strikes ?? 0) + 1;
        _faults[KeyOf(work)] = new(work, strikes, _time.GetUtcNow() + DelayAfter(strikes), reason);
    }

    private void Save()
    {
        if (_path is null) return;
        try
        {
            var saved = new SavedFaults(_codeVersion, [.. _faults.Values]);
            var bytes = JsonSerializer.SerializeToUtf8Bytes(saved);
            AtomicFile.Write(_path, bytes, AtomicFile.OwnerOnly, Durability.ProcessCrash);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            _logger.JournalFailed(error, _path);
        }
    }

    /// <param name="Strikes">The number of consecutive faults, or 0 for a suspect.</param>
    /// <param name="Until">The end of the backoff.</param>
    private sealed record Fault(PluginWork Work, int Strikes, DateTimeOffset Until, string Reason);

    private sealed record SavedFaults(string CodeVersion, List<Fault> Faults);
}
