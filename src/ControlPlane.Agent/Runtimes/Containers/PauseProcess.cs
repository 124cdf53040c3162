using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;
using static ControlPlane.Agent.Runtimes.Containers.CommonSyscalls;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>PID 1 of a pod with <c>shareProcessNamespace</c>. It keeps the PID namespace alive and reaps orphans.
/// Containers can see it, so it has an empty root, no open files and no privileges.</summary>
internal static class PauseProcess
{
    private const uint Unprivileged = 65535;

    /// <summary>Starts the pause process. It is not a child of the agent and outlives it.</summary>
    /// <param name="stem">
    /// An existing directory. It appears in the command line, and <see cref="ContainerRun.ReadPid"/> uses it to
    /// find the PID.
    /// </param>
    /// <param name="network">The pod's network namespace file, or null for the host's namespace.</param>
    /// <exception cref="ContainerStartException">A system call failed.</exception>
    public static unsafe void Start(string stem, string? network)
    {
        var calls = BuildScript(stem, network);
        var ends = stackalloc int[2];
        if (Native.Pipe(ends, Native.OpenCloseOnExec) != 0) throw new IOException("create a pipe");
        using var report = new FileStream(new SafeFileHandle(ends[0], ownsHandle: true), FileAccess.Read, 0);
        int parent;
        using (new SafeFileHandle(ends[1], ownsHandle: true))
        using (var list = new SafeFileHandle(
            SyscallInterpreter.CreateSealedMemfd("controlplane-pause-list", calls.Build()), true))
        using (var statusFile = File.OpenHandle(
            ContainerRun.StatusFileOf(stem), FileMode.Create, FileAccess.Write, FileShare.Read))
        {
            var unused = (int)list.DangerousGetHandle();
            parent = Spawner.Start(SyscallInterpreter.Path, ["controlplane-pause", stem],
                [unused, unused, unused, (int)list.DangerousGetHandle(), ends[1],
                    (int)statusFile.DangerousGetHandle()]);
        }

        Span<byte> failure = stackalloc byte[16];
        var count = report.ReadAtLeast(failure, failure.Length, throwOnEndOfStream: false);
        var status = stackalloc int[32];
        _ = Native.WaitId(Native.WaitByPid, parent, status, Native.WaitExited);
        if (count > 0) throw new ContainerStartException(calls.Describe(failure));
    }

    private static SyscallScript BuildScript(string stem, string? network)
    {
        const int childSignal = 17, ignore = 1, actionBytes = 32, setName = 15;
        var calls = new SyscallScript();
        if (network is not null)
        {
            JoinNamespace(calls, network, NetworkSyscalls.CloneNewNet, "the pod's network namespace");
        }

        var pid = calls.Bytes(new byte[sizeof(long)]);
        var clone = calls.Require("clone", SystemCall.Clone, CloneNewNs | CloneNewPid | childSignal, 0, 0, 0, 0);
        clone.ResultIn = pid;
        calls.Require("record the PID", SystemCall.Write, StatusDescriptor, pid, sizeof(long));
        calls.Try(SystemCall.ExitGroup, 0);

        clone.AfterZero = calls.Next;
        Mount(calls, "", "/", null, Recursive | Slave);
        Mount(calls, "tmpfs", stem, "tmpfs", ReadOnly);
        ChangeDirectory(calls, stem);
        calls.Require("pivot_root", SystemCall.PivotRoot, calls.CString("."), calls.CString("."));
        calls.Require("unmount the old root", SystemCall.Unmount, calls.CString("."), Native.UnmountDetach);
        SetUser(calls, new(Unprivileged, Unprivileged, [], "/"));
        calls.Try(SystemCall.Prctl, setName, calls.CString("pause"));

        // While SIGCHLD is ignored, the kernel reaps children itself.
        var action = new byte[actionBytes];
        action[0] = ignore;
        calls.Require("ignore SIGCHLD", SystemCall.SetSignalAction, childSignal, calls.Bytes(action), 0, sizeof(long));
        calls.Require("close descriptors (needs Linux 5.9)", SystemCall.CloseRange, 0, uint.MaxValue, 0);
        var sleep = calls.Next;
        var poll = calls.Try(SystemCall.Poll, 0, 0, 0, 0);
        poll.AfterError = poll.AfterZero = sleep;
        ReportFailure(calls);
        return calls;
    }
}
