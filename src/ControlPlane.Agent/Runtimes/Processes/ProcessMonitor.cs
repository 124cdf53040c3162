using System.Collections.Concurrent;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>
/// Waits on one thread for many processes to exit, both children and adopted ones. It polls their pidfds and waits only
/// for specific PIDs, so it never reaps a child that the .NET runtime tracks.
/// </summary>
internal sealed unsafe class ProcessMonitor : IDisposable
{
    // The polling interval on kernels without pidfd (before 5.3).
    private const int PollWithoutPidfdMilliseconds = 50;

    private readonly ConcurrentQueue<Watched> _added = new();
    private readonly Thread _thread;
    private readonly int _wakeRead;
    private readonly int _wakeWrite;
    private volatile bool _stopping;

    public ProcessMonitor()
    {
        var ends = stackalloc int[2];
        if (Native.Pipe(ends) != 0) throw new IOException("create a wake-up pipe for the process monitor");
        _wakeRead = ends[0];
        _wakeWrite = ends[1];
        const int setDescriptorFlags = 2, closeOnExec = 1;
        _ = Native.FileControl(_wakeRead, setDescriptorFlags, closeOnExec);
        _ = Native.FileControl(_wakeWrite, setDescriptorFlags, closeOnExec);
        _thread = new Thread(Run) { IsBackground = true, Name = "process-watch" };
        _thread.Start();
    }

    /// <summary>
    /// Calls <paramref name="onExit"/> once, on the monitor's thread, when the process exits. The argument is a child's
    /// exit code (128 + signal if killed), or null for an adopted process.
    /// </summary>
    /// <param name="isChild">Whether this process started it and must reap it.</param>
    public void Add(int pid, bool isChild, Action<int?> onExit)
    {
        _added.Enqueue(new Watched(pid, isChild, Native.PidfdOpen(pid), onExit));
        Wake();
    }

    public void Dispose()
    {
        _stopping = true;
        Wake();
        _thread.Join();
        _ = Native.Close(_wakeRead);
        _ = Native.Close(_wakeWrite);
    }

    private void Wake()
    {
        byte one = 1;
        _ = Native.Write(_wakeWrite, &one, 1);
    }

    private void Run()
    {
        var watched = new List<Watched>();
        var buffer = stackalloc byte[64];
        while (!_stopping)
        {
            while (_added.TryDequeue(out var arrival)) watched.Add(arrival);
            var descriptors = new Native.PollDescriptor[watched.Count + 1];
            descriptors[0] = new() { Descriptor = _wakeRead, Events = Native.PollIn };
            var needsPolling = false;
            for (var i = 0; i < watched.Count; i++)
            {
                descriptors[i + 1] = new() { Descriptor = watched[i].Pidfd, Events = Native.PollIn };
                needsPolling |= watched[i].Pidfd < 0;
            }

            fixed (Native.PollDescriptor* first = descriptors)
            {
                _ = Native.Poll(first, (ulong)descriptors.Length, needsPolling ? PollWithoutPidfdMilliseconds : -1);
            }

            if (descriptors[0].ReturnedEvents != 0) _ = Native.Read(_wakeRead, buffer, 64);
            for (var i = watched.Count - 1; i >= 0; i--)
            {
                var one = watched[i];
                if (one.Pidfd >= 0 && descriptors[i + 1].ReturnedEvents == 0) continue;
                if (!HasExited(one, out var exitCode)) continue;
                watched.RemoveAt(i);
                if (one.Pidfd >= 0) _ = Native.Close(one.Pidfd);
                one.OnExit(exitCode);
            }
        }

        foreach (var one in watched)
        {
            if (one.Pidfd >= 0) _ = Native.Close(one.Pidfd);
        }
    }

    private static bool HasExited(Watched one, out int? exitCode)
    {
        exitCode = null;
        if (!one.IsChild) return Native.Kill(one.Pid, 0) != 0 || one.Pidfd >= 0;

        // siginfo_t: si_signo, si_errno, si_code, padding, si_pid, si_uid, si_status.
        var info = stackalloc int[32];
        info[4] = 0;
        if (Native.WaitId(
            Native.WaitByPid, one.Pid, info, Native.WaitExited | Native.WaitNoHang | Native.WaitLeaveZombie) != 0)
        {
            return true;
        }

        if (info[4] == 0) return false;
        const int exitedNormally = 1;
        exitCode = info[2] == exitedNormally ? info[6] : 128 + info[6];

        // Kill the rest of the process group, as in a container. The zombie still holds the group ID, so it cannot have
        // been reused.
        _ = Native.Kill(-one.Pid, Native.SigKill);
        _ = Native.WaitId(Native.WaitByPid, one.Pid, info, Native.WaitExited | Native.WaitNoHang);
        return true;
    }

    private readonly record struct Watched(int Pid, bool IsChild, int Pidfd, Action<int?> OnExit);
}
