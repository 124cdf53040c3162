using System.Text;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Containers;

/// <summary>Steps, flags and file descriptor numbers shared by several syscall scripts.</summary>
internal static class CommonCalls
{
    /// <summary>Receives the 16-byte failure report. Closed without data if <c>execve</c> succeeds.</summary>
    public const int ReportDescriptor = 4;

    /// <summary>Receives the process's PID at start and its wait status at exit, eight bytes each.</summary>
    public const int NoteDescriptor = 5;

    public const int OutputWriter = 7;

    // AT_FDCWD: resolves paths relative to the working directory.
    public const int Here = -100;

    // Descriptors of mounts prepared before pivot_root hides the host's files. Lower numbers are temporary.
    public const int OwnProc = 38, MachineDevices = 39, FirstVolume = 40;

    public const int NewMounts = 0x20000, NewProcesses = 0x20000000, NewNames = 0x4000000, NewMessages = 0x8000000;
    public const int NewControlGroups = 0x2000000, NewUsers = 0x10000000;

    public const long ReadOnly = 1, NoSetUser = 2, NoDevices = 4, NoExecute = 8, Remount = 32, Bind = 4096;
    public const long Recursive = 16384, Private = 1 << 18, Slave = 1 << 19;

    public const int PathOnly = FileCalls.PathOnly | Native.OpenCloseOnExec;

    /// <summary>Joins the namespace that a namespace file refers to.</summary>
    public static void Enter(CallList calls, string file, int kind, string what)
    {
        Open(calls, file, Native.OpenCloseOnExec);
        calls.Do($"join {what}", SystemCall.EnterNamespace, 0, kind);
    }

    /// <summary>Sets the user and groups. Does nothing in a rootless agent, which has only one UID and GID.</summary>
    public static void SetUser(CallList calls, ContainerUser user)
    {
        if (UserNamespace.IsRootless) return;
        var groups = user.Groups.SelectMany(BitConverter.GetBytes).ToArray();
        calls.Do("set groups", SystemCall.SetGroups, user.Groups.Length, calls.Bytes(groups));
        calls.Do("set the group", SystemCall.SetGroup, user.Group, user.Group, user.Group);
        calls.Do("set the user", SystemCall.SetUser, user.User, user.User, user.User);
    }

    /// <summary>Writes to an existing file, and leaves it open until <c>execve</c>.</summary>
    public static CallList.Step WriteFile(CallList calls, string path, string text)
    {
        Open(calls, path, Native.OpenWriteOnly | Native.OpenCloseOnExec);
        return calls.Do($"write to {path}", SystemCall.Write, 0, calls.Text(text), Encoding.UTF8.GetByteCount(text));
    }

    public static void CloseOthers(CallList calls, uint last) =>
        calls.Do("close descriptors (needs Linux 5.9)", SystemCall.CloseRange, OutputWriter + 1, last, 0);

    public static void ReportFailure(CallList calls)
    {
        calls.OnFailure = calls.Next;
        const int reportBytes = 16, failed = 127;
        calls.Try(SystemCall.Write, ReportDescriptor, CallList.Address, reportBytes);
        calls.Try(SystemCall.ExitAll, failed);
    }

    public static void CloseOnExec(CallList calls, int descriptor)
    {
        const int setFlags = 2, closeOnExec = 1;
        calls.Try(SystemCall.ControlDescriptor, descriptor, setFlags, closeOnExec);
    }

    /// <summary>Opens a path and passes the descriptor as the first argument of the next step.</summary>
    public static CallList.Step Open(CallList calls, string path, int flags)
    {
        var step = calls.Do($"open {path}", SystemCall.Open, Here, calls.Text(path), flags, 0);
        step.ResultTo = (calls.Next, 0);
        return step;
    }

    public static void ChangeFolder(CallList calls, string path) =>
        calls.Do($"chdir to {path}", SystemCall.ChangeFolder, calls.Text(path));

    /// <summary>Creates a directory and its parents, like <c>mkdir -p</c>.</summary>
    public static void MakeFolder(CallList calls, string path)
    {
        const int mode = 0x1ed;
        for (var slash = path.IndexOf('/', 1); slash > 0; slash = path.IndexOf('/', slash + 1))
        {
            calls.Try(SystemCall.MakeFolder, Here, calls.Text(path[..slash]), mode);
        }

        calls.Try(SystemCall.MakeFolder, Here, calls.Text(path), mode);
    }

    public static CallList.Step Mount(
        CallList calls, string source, string target, string? type, long flags, string options = "") =>
        calls.Do($"mount {type ?? source} on {target}", SystemCall.Mount, calls.Text(source), calls.Text(target),
            type is null ? 0 : calls.Text(type), flags, options.Length == 0 ? 0 : calls.Text(options));

    public static void TryMount(CallList calls, string source, string target, string? type, long flags) =>
        Mount(calls, source, target, type, flags).AfterError = null;
}
