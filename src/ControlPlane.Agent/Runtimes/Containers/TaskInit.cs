using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>
/// The first process of a task's container (ADR 246). It passes a stop signal to every process, waits for all of them,
/// and exits with the command's code. Other signals go to the command alone. It is a static executable, so it needs
/// nothing from the image.
/// </summary>
internal static class TaskInit
{
    /// <summary>Its path in the container.</summary>
    public const string Path = "/dev/task-init";

    private const int SigHup = 1, SigQuit = 3, SigChld = 17, SigCont = 18;
    private const int OwnFile = 63, FromStart = 0, FromCurrent = 1, NoHang = 1;

    // The interpreter has no arithmetic, so the file ends with the exit code of each wait status.
    private const int ExitCodesBytes = 1 << 16;

    /// <summary>Returns whether a pod asks for it. With the host's PIDs, it would signal the host.</summary>
    public static bool IsWantedBy(Pod pod, Container container) =>
        pod.Metadata.Annotations?.GetValueOrDefault(JobMarkers.StopAll) == "true" && pod.Spec.HostPID != true
        && container.Name == pod.Spec.Containers[0].Name && !container.Command.IsEmpty;

    /// <summary>Replaces the file with an empty one, which can be mounted before <see cref="Write"/>.</summary>
    /// <exception cref="IOException">The file cannot be created.</exception>
    public static void CreateEmpty(string file)
    {
        const int ownerReadAndWrite = 0b110_000_000;
        File.Delete(file);

        // Read-only, because Write could not wait for a child that has inherited this descriptor.
        Open(file, Native.OpenReadOnly | FileSyscalls.Create, ownerReadAndWrite).Dispose();
    }

    /// <summary>Creates the executable of one run, or fills an empty file in place.</summary>
    /// <param name="variables">The command's complete environment.</param>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public static void Write(
        string file, Container container, IReadOnlyList<string> argv, IReadOnlyDictionary<string, string> variables)
    {
        const int shared = 1, exclusive = 2, readAndExecute = 0b101_101_101;
        var program = SyscallInterpreter.BuildExecutable(BuildScript(container, argv, variables));
        var exitCodes = Enumerable.Range(0, ExitCodesBytes).Select(status => (byte)ContainerRun.ExitCodeOf(status));
        using (var output = OpenLocked(Native.OpenWriteOnly | FileSyscalls.Create, exclusive))
        {
            RandomAccess.Write(output, [.. program, .. exitCodes], 0);
            File.SetUnixFileMode(output, (UnixFileMode)readAndExecute);
        }

        // A child that the agent has spawned meanwhile has the descriptor until its exec, which would cause ETXTBSY.
        OpenLocked(Native.OpenReadOnly, shared).Dispose();

        SafeFileHandle OpenLocked(int flags, int operation)
        {
            var handle = Open(file, flags, readAndExecute);
            _ = FileSyscalls.Lock((int)handle.DangerousGetHandle(), operation);
            return handle;
        }
    }

    private static SafeFileHandle Open(string file, int flags, int mode)
    {
        var descriptor = FileSyscalls.Open(file, flags, mode);
        if (descriptor < 0) throw new IOException($"open {file}: {FileSyscalls.ErrorMessage(descriptor)}");
        return new(descriptor, ownsHandle: true);
    }

    private static byte[] BuildScript(
        Container container, IReadOnlyList<string> argv, IReadOnlyDictionary<string, string> variables)
    {
        const int setSubreaper = 36, setDeathSignal = 1, setMask = 2, leaveTerminal = 0x5422, takeTerminal = 0x540e;
        var calls = new SyscallScript();
        var zeros = calls.Bytes(new byte[2 * sizeof(long)]);
        CommonSyscalls.BlockSignals(calls);
        calls.Try(SystemCall.Prctl, setSubreaper, 1, 0, 0, 0);
        CommonSyscalls.Open(calls, Path, Native.OpenCloseOnExec);
        calls.Require("duplicate a descriptor", SystemCall.Dup3, 0, OwnFile, Native.OpenCloseOnExec);
        if (container.Tty == true)
        {
            // The command leads the terminal's session, as it would alone. Leaving the terminal sends us SIGHUP.
            calls.Try(SystemCall.Ioctl, 0, leaveTerminal, 0);
            calls.Try(SystemCall.WaitForSignal, SetOf(calls, SigHup), 0, zeros, sizeof(long));
        }

        var clone = calls.Require("clone", SystemCall.Clone, SigChld, 0, 0, 0, 0);
        AddSupervision(calls, clone);

        clone.AfterZero = calls.Next;
        calls.Try(SystemCall.Prctl, setDeathSignal, Native.SigKill, 0, 0, 0);

        // In our process group, it would get a signal for that group twice.
        calls.Try(SystemCall.SetSid);
        if (container.Tty == true) calls.Try(SystemCall.Ioctl, 0, takeTerminal, 0);
        calls.Try(SystemCall.SetSignalMask, setMask, zeros, 0, sizeof(long));
        ContainerSyscalls.Execute(calls, argv, variables);
        AddFailure(calls, container, argv[0]);
        return calls.Build();
    }

    // lseek returns its offset, which is how a result is copied, and fails below 0, which is how one is compared.
    private static void AddSupervision(SyscallScript calls, SyscallScript.Step clone)
    {
        const int fromEnd = 2;
        var start = calls.Try(SystemCall.Seek, OwnFile, 0, FromStart);
        clone.ResultTo = (calls.Next - 1, 1);
        var copyTarget = calls.Try(SystemCall.Seek, OwnFile, 0, FromCurrent);
        var copyPid = calls.Try(SystemCall.Seek, OwnFile, 0, FromCurrent);

        var exit = calls.Next;
        calls.Try(SystemCall.Seek, OwnFile, -ExitCodesBytes, fromEnd);
        var status = SyscallScript.ArgumentAddressOf(calls.Next, 1);
        calls.Try(SystemCall.Seek, OwnFile, 0, FromCurrent);
        calls.Try(SystemCall.Read, OwnFile, SyscallScript.ArgumentAddressOf(calls.Next + 1, 0), 1);
        calls.Try(SystemCall.ExitGroup, 0);

        var wait = calls.Next;
        copyPid.AfterPositive = wait;
        var receive = calls.Try(SystemCall.WaitForSignal, calls.Bytes(BitConverter.GetBytes(-1L)), 0, 0, sizeof(long));
        receive.AfterError = wait;
        receive.ResultTo = (calls.Next, 1);
        var copySignal = calls.Try(SystemCall.Seek, OwnFile, 0, FromStart);
        var copyOther = calls.Try(SystemCall.Seek, OwnFile, 0, FromCurrent);

        // Each step subtracts the distance to the next number that matters.
        var compareQuit = calls.Try(SystemCall.Seek, OwnFile, -SigQuit - 1, FromCurrent);
        var compareTerm = calls.Try(SystemCall.Seek, OwnFile, SigQuit + 1 - Native.SigTerm, FromCurrent);
        var compareChild = calls.Try(SystemCall.Seek, OwnFile, Native.SigTerm - SigChld, FromCurrent);
        compareTerm.AfterError = calls.Next;
        copyTarget.ResultTo = (calls.Next, 0);
        copyOther.ResultTo = (calls.Next, 1);
        calls.Try(SystemCall.Kill, 0, 0);
        compareChild.AfterZero = calls.Next;

        // Without a stop signal, the task ends with its command.
        var reap = calls.Next;
        calls.Try(SystemCall.Wait4, -1, status, NoHang, 0).AfterZero = wait;
        start.ResultTo = (calls.Next, 1);
        RepeatWhileCommandRuns(calls, reap).AfterError = exit;

        // The stop signals are SIGTERM, and those up to SIGQUIT.
        compareQuit.AfterError = calls.Next;
        compareTerm.AfterZero = calls.Next;
        copySignal.ResultTo = (calls.Next, 1);
        calls.Try(SystemCall.Kill, -1, 0);
        calls.Try(SystemCall.Kill, -1, SigCont);
        var awaitCommand = calls.Next;
        calls.Try(SystemCall.Wait4, -1, status, 0, 0);
        copyPid.ResultTo = (calls.Next, 1);
        RepeatWhileCommandRuns(calls, awaitCommand);
        var awaitOthers = calls.Next;
        var other = calls.Try(SystemCall.Wait4, -1, 0, 0, 0);
        other.AfterPositive = awaitOthers;
        other.AfterError = exit;
    }

    // Fails once the command has been reaped. The caller supplies its PID as argument 1.
    private static SyscallScript.Step RepeatWhileCommandRuns(SyscallScript calls, int target)
    {
        const int options = Native.WaitExited | NoHang | Native.WaitLeaveZombie;
        var step = calls.Try(SystemCall.WaitId, Native.WaitByPid, 0, 0, options, 0);
        step.AfterZero = target;
        return step;
    }

    // With the exit code and the termination message of a start that a runtime has failed.
    private static void AddFailure(SyscallScript calls, Container container, string command)
    {
        const int startError = 128;
        var problem = command.Contains('/') ? "no such file, or not executable" : "executable file not found in $PATH";
        var message = Encoding.UTF8.GetBytes($"exec: \"{command}\": {problem}");
        calls.OnFailure = calls.Next;
        var path = container.TerminationMessagePath is { Length: > 0 } named ? named : "/dev/stderr";
        CommonSyscalls.Open(calls, path, Native.OpenWriteOnly).AfterError = null;
        calls.Try(SystemCall.Write, 0, calls.Bytes(message), message.Length);
        calls.Try(SystemCall.ExitGroup, startError);
    }

    private static SyscallScript.Argument SetOf(SyscallScript calls, int signal) =>
        calls.Bytes(BitConverter.GetBytes(1L << (signal - 1)));
}
