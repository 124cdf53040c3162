using System.Globalization;
using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Linux;

/// <summary>
/// Stops processes with <c>ptrace</c>, which their parents do not notice (ADR 286). The tracer is a thread of its own,
/// and the kernel resumes them when that exits: on disposal, at the time limit, or with the agent.
/// </summary>
internal sealed partial class ProcessPause : IDisposable
{
    private const long Seize = 0x4206, Interrupt = 0x4207;

    private static readonly TimeSpan ExitTimeout = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _time = TimeProvider.System;
    private readonly ManualResetEventSlim _started = new();
    private readonly ManualResetEventSlim _released = new();
    private readonly Thread _tracer;
    private volatile bool _isHeld;

    // The tracer's directory below /proc.
    private string? _tracerTask;

    /// <summary>Blocks until all have stopped, or until <see cref="Obstacle"/> says why they have not.</summary>
    /// <param name="findProcesses">
    /// Called until it has no new PID. It must leave out this process's children, since <c>waitid</c> would report
    /// their stop like an exit.
    /// </param>
    public ProcessPause(Func<IEnumerable<int>> findProcesses, TimeSpan limit)
    {
        _tracer = new Thread(() => Trace(findProcesses, limit)) { IsBackground = true, Name = "pause" };
        _tracer.Start();
        _started.Wait();
    }

    /// <summary>Whether all processes have been stopped ever since the constructor returned.</summary>
    public bool IsHeld => _isHeld;

    public string? Obstacle { get; private set; }

    public void Dispose()
    {
        _released.Set();
        _tracer.Join();

        // Join returns before the kernel's thread has exited, and until then the next pause would get EPERM.
        if (_tracerTask is { } task) _ = SpinWait.SpinUntil(() => !Directory.Exists($"/proc/{task}"), ExitTimeout);
        _started.Dispose();
        _released.Dispose();
    }

    private static int[] ThreadsOf(int pid)
    {
        try
        {
            return [.. Directory.GetDirectories($"/proc/{pid}/task")
                .Select(path => int.Parse(Path.GetFileName(path), CultureInfo.InvariantCulture))];
        }
        catch (IOException)
        {
            return [];
        }
    }

    private static bool HasExited(int thread) => ProcessTable.Read(thread) is null or { State: 'Z' or 'X' };

    // The caller of vfork cannot stop before its child, which is stopped, calls exec. It cannot write either.
    private static bool IsStopped(int thread) => ProcessTable.Read(thread)?.State switch
    {
        null or 't' or 'T' or 'Z' or 'X' => true,
        'D' => ProcessTable.ReadFile(thread, "syscall").Split(' ')[0] switch
        {
            "435" => true,
            "220" => Native.IsArm64,
            "56" or "58" => !Native.IsArm64,
            _ => false,
        },
        _ => false,
    };

    private void Trace(Func<IEnumerable<int>> findProcesses, TimeSpan limit)
    {
        var startedAt = _time.GetTimestamp();
        TimeSpan Remaining() => limit - _time.GetElapsedTime(startedAt);
        try
        {
            _tracerTask = new FileInfo("/proc/thread-self").LinkTarget;
            StopAll(findProcesses, () => Remaining() > TimeSpan.Zero);
            _isHeld = true;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            Obstacle = failure.Message;
        }

        _started.Set();
        if (_isHeld) _released.Wait((int)Math.Max(0, Remaining().TotalMilliseconds));
        _isHeld = false;
    }

    private static void StopAll(Func<IEnumerable<int>> findProcesses, Func<bool> hasTime)
    {
        var traced = new HashSet<int>();
        while (findProcesses().SelectMany(ThreadsOf).Where(traced.Add).ToList() is [_, ..] added)
        {
            foreach (var thread in added)
            {
                if (Ptrace(Seize, thread, 0, 0) == 0 && Ptrace(Interrupt, thread, 0, 0) == 0) continue;
                var error = Marshal.GetLastPInvokeErrorMessage();
                if (!HasExited(thread)) throw new IOException($"ptrace of thread {thread} failed: {error}");
            }

            do
            {
                if (!hasTime()) throw new IOException("they did not stop in time");
                Thread.Sleep(1);
                added.RemoveAll(IsStopped);
            }
            while (added.Count > 0);
        }
    }

    [LibraryImport("libc", EntryPoint = "ptrace", SetLastError = true)]
    private static partial long Ptrace(long request, int thread, nint address, nint data);
}
