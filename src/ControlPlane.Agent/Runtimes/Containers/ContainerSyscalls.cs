using System.Buffers.Binary;
using System.Globalization;
using ControlPlane.Agent.Linux;
using static ControlPlane.Agent.Runtimes.Containers.CommonSyscalls;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>Builds the syscall scripts that set up a container and execute its command.</summary>
/// <remarks>
/// File descriptors of the interpreter: 0 stdin, 1 the log, 2 the write end of stdin, 3 the script, 4
/// <see cref="ReportDescriptor"/>, 5 <see cref="StatusDescriptor"/>, 6 and 7 the pipe for stdout or the two sides of
/// the PTY, 8 and 9 the same for stderr, 10 the log's chunk index.
/// </remarks>
internal static class ContainerSyscalls
{
    /// <summary>The shim's end of the container's stdin, if that is a pipe.</summary>
    public const int InputWriter = 2;

    private const int ScriptDescriptor = 3;

    public static SyscallScript Start(ContainerStartInfo start)
    {
        var calls = new SyscallScript();
        calls.Try(SystemCall.CloseRange, ChunkDescriptor + 1, uint.MaxValue, 0);

        // The first process becomes the shim.
        BlockSignals(calls);
        var status = calls.Bytes(new byte[sizeof(long)]);
        if (start.TargetPid is { } target)
        {
            JoinNamespace(calls, $"/proc/{target}/ns/pid", CloneNewPid, "the PID namespace");
        }

        var isInit = start is { TargetPid: null, HasHostPid: false };
        var namespaces = CloneNewNs | CloneNewUts | (isInit ? CloneNewPid : 0);
        var clone = calls.Require("clone", SystemCall.Clone, namespaces | 17 /* SIGCHLD */, 0, 0, 0, 0);
        clone.ResultIn = status;
        AddShimLoop(calls, status, start.HasTerminal);

        clone.AfterZero = calls.Next;
        calls.Try(SystemCall.SetSignalMask, 2, calls.Bytes(new byte[sizeof(long)]), 0, sizeof(long));
        calls.Require("redirect stdout", SystemCall.Dup3, OutputWriter, 1, 0);
        calls.Require("redirect stderr", SystemCall.Dup3, ErrorWriter, 2, 0);
        CloseOthers(calls, ChunkDescriptor);
        if (start.HasTerminal) CreateSession(calls, hasTerminal: true);
        else if (!isInit) calls.Require("create a process group", SystemCall.SetProcessGroup, 0, 0);

        // Lets the container's user open /dev/stdout and /dev/stderr by path.
        calls.Try(SystemCall.Fchown, 1, start.User.User, start.User.Group);
        calls.Try(SystemCall.Fchown, 2, start.User.User, start.User.Group);
        for (var descriptor = ScriptDescriptor; descriptor <= OutputWriter; descriptor++) CloseOnExec(
            calls, descriptor);
        foreach (var group in start.CgroupFiles) WriteFile(calls, group, "0");
        SetOomScore(calls, start.OomScore);

        // As in Docker: a privileged container may run the host's programs, or containers of its own.
        if (!start.Security.IsPrivileged) AppArmorProfile.Enter(calls);
        if (!UserNamespace.IsRootless) calls.Try(SystemCall.Unshare, CloneNewCgroup);
        calls.Require("set the hostname", SystemCall.SetHostName, calls.CString(start.HostName), start.HostName.Length);
        if (start.Network is { } network)
        {
            JoinNamespace(calls, network, NetworkSyscalls.CloneNewNet, "the pod's network namespace");
        }

        if (start.Ipc is { } ipc) JoinNamespace(calls, ipc, CloneNewIpc, "the pod's IPC namespace");
        RootfsSyscalls.EnterRoot(calls, start);

        // Through /proc/self/fd, an image could place its working directory or executable in any directory that is
        // still open.
        CloseOthers(calls, uint.MaxValue);
        MakeDirectory(calls, start.WorkingDirectory);
        if (start.IsRootReadOnly) Mount(calls, "", "/", null, Bind | Remount | ReadOnly | NoDevices);
        if (UserNamespace.IsRootless) MapUser(calls, start.User);
        DropPrivileges(calls, start.Security);
        SwitchUser(calls, start.User, start.WorkingDirectory);
        Execute(calls, start.Argv, start.Variables);
        ReportFailure(calls);
        return calls;
    }

    /// <summary>
    /// Builds the script that executes a command in a running container. The interpreter waits for the command and
    /// writes its wait status to <see cref="ReportDescriptor"/>.
    /// </summary>
    /// <param name="pid">The container's main process.</param>
    /// <param name="cgroupFiles">See <see cref="ContainerStartInfo.CgroupFiles"/>.</param>
    /// <param name="argv">See <see cref="ContainerStartInfo.Argv"/>.</param>
    /// <param name="hasTerminal">Whether descriptor 0 is a PTY that becomes the controlling terminal.</param>
    public static SyscallScript Exec(int pid, IReadOnlyList<string> cgroupFiles, IReadOnlyList<string> argv,
        IReadOnlyDictionary<string, string> variables, ContainerUser user, ContainerSecurity security,
        string workingDirectory, bool hasTerminal)
    {
        var calls = new SyscallScript();
        calls.Try(SystemCall.CloseRange, StatusDescriptor, uint.MaxValue, 0);
        SetOomScore(calls, int.Parse(File.ReadAllText($"/proc/{pid}/oom_score_adj"), CultureInfo.InvariantCulture));
        if (AppArmorProfile.IsAttachedTo(pid)) AppArmorProfile.Enter(calls);
        for (var i = 0; i < cgroupFiles.Count; i++)
        {
            Open(calls, cgroupFiles[i], Native.OpenWriteOnly | Native.OpenCloseOnExec);
            calls.Require("duplicate a cgroup descriptor", SystemCall.Dup3, 0, FirstVolume + i, Native.OpenCloseOnExec);
        }

        // Open all namespaces before joining any: inside them, the PID refers to another process.
        (string Name, int Kind)[] namespaces =
        [
            ("cgroup", CloneNewCgroup), ("ipc", CloneNewIpc), ("uts", CloneNewUts),
            ("net", NetworkSyscalls.CloneNewNet),
            ("pid", CloneNewPid), ("mnt", CloneNewNs), ("user", CloneNewUser),
        ];

        // Skip namespaces shared with the agent: joining them requires privileges that a rootless agent lacks.
        static string? Identity(string process, string name) => new FileInfo($"/proc/{process}/ns/{name}").LinkTarget;
        namespaces = Array.FindAll(
            namespaces, space => Identity($"{pid}", space.Name) != Identity("thread-self", space.Name));
        var opened = namespaces.Select(space => Open(calls, $"/proc/{pid}/ns/{space.Name}", Native.OpenCloseOnExec))
            .ToList();
        for (var i = 0; i < namespaces.Length; i++)
        {
            opened[i].ResultTo = (calls.Next, 0);
            calls.Require($"join the {namespaces[i].Name} namespace", SystemCall.SetNs, 0, namespaces[i].Kind);
        }

        var status = calls.Bytes(new byte[sizeof(long)]);
        var clone = calls.Require("clone", SystemCall.Clone, 17 /* SIGCHLD */, 0, 0, 0, 0);

        // The agent reads the output until EOF, so this process must not hold it open.
        for (var descriptor = 0; descriptor <= 2; descriptor++) calls.Try(SystemCall.Close, descriptor);
        calls.Try(SystemCall.Wait4, -1, status, 0, 0);
        calls.Try(SystemCall.Write, ReportDescriptor, status, sizeof(long));
        calls.Try(SystemCall.ExitGroup, 0);

        clone.AfterZero = calls.Next;
        CloseOnExec(calls, ScriptDescriptor);
        CloseOnExec(calls, ReportDescriptor);
        for (var i = 0; i < cgroupFiles.Count; i++)
        {
            calls.Require($"join {cgroupFiles[i]}", SystemCall.Write, FirstVolume + i, calls.CString("0"), 1);
        }

        // Background processes that the command starts keep running until the container exits.
        CreateSession(calls, hasTerminal);
        DropPrivileges(calls, security);
        SwitchUser(calls, user, workingDirectory);
        Execute(calls, argv, variables);
        ReportFailure(calls);
        return calls;
    }

    /// <summary>
    /// Adds the shim's loop: copy the output to the log, wait for the process, and record its wait status.
    /// </summary>
    private static void AddShimLoop(SyscallScript calls, SyscallScript.Argument status, bool hasTerminal)
    {
        calls.Require("record the PID", SystemCall.Write, StatusDescriptor, status, sizeof(long));
        LogPump.Add(calls, !hasTerminal, closed: [0, ScriptDescriptor, ReportDescriptor, OutputWriter, ErrorWriter]);
        calls.Try(SystemCall.Wait4, -1, status, 0, 0);
        calls.Try(SystemCall.Write, StatusDescriptor, status, sizeof(long));
        calls.Try(SystemCall.ExitGroup, 0);
    }

    // A negative score requires CAP_SYS_RESOURCE. Without it, the container inherits the agent's score.
    private static void SetOomScore(SyscallScript calls, int score) =>
        WriteFile(calls, "/proc/self/oom_score_adj", score.ToString(CultureInfo.InvariantCulture)).AfterError = null;

    /// <summary>Maps a rootless agent's only UID and GID to the container's, in a nested user namespace.</summary>
    private static void MapUser(SyscallScript calls, ContainerUser user)
    {
        if (user is { User: 0, Group: 0 }) return;
        calls.Require("create a user namespace", SystemCall.Unshare, CloneNewUser);
        WriteFile(calls, "/proc/self/uid_map", $"{user.User} 0 1");
        WriteFile(calls, "/proc/self/gid_map", $"{user.Group} 0 1");
    }

    private static void CreateSession(SyscallScript calls, bool hasTerminal)
    {
        const int setControllingTerminal = 0x540e;
        calls.Require("create a session", SystemCall.SetSid);
        if (hasTerminal) calls.Require("set the controlling terminal", SystemCall.Ioctl, 0, setControllingTerminal, 0);
    }

    // Requires root, so it must run before the user is changed.
    private static void DropPrivileges(SyscallScript calls, ContainerSecurity security)
    {
        const int dropFromBounding = 24, capabilityMax = 63, noNewPrivileges = 38, setFilter = 1;
        security = security.WithoutDeviceAccess();
        for (var capability = 0; capability <= capabilityMax; capability++)
        {
            // Ignore errors: the kernel returns one for capabilities that it does not support.
            if ((security.Capabilities >> capability & 1) == 0)
            {
                calls.Try(SystemCall.Prctl, dropFromBounding, capability, 0, 0, 0);
            }
        }

        if (!security.AllowsPrivilegeEscalation)
        {
            calls.Require("set no_new_privs", SystemCall.Prctl, noNewPrivileges, 1);
        }

        if (!security.HasSeccompFilter) return;
        var filter = SeccompFilter.Build(security);
        var countAndAddress = new byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt32LittleEndian(countAndAddress, filter.Length / SeccompFilter.InstructionBytes);
        calls.Require("load the seccomp filter (seccompProfile Unconfined skips it)", SystemCall.Seccomp, setFilter, 0,
            calls.StructWithPointer(countAndAddress, sizeof(long), calls.Bytes(filter)));
    }

    // Python and Ruby never raise their soft limit, and some programs close every descriptor up to it.
    private static void LimitOpenFiles(SyscallScript calls)
    {
        const int openFiles = 7, softMax = 65_536, hardMax = 524_288;

        // Above the agent's own hard limit, the call would need CAP_SYS_RESOURCE.
        var row = File.ReadLines("/proc/self/limits").First(line => line.Contains("open files"));
        var own = long.Parse(row.Split(' ', StringSplitOptions.RemoveEmptyEntries)[^2], CultureInfo.InvariantCulture);
        var limit = new byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(limit, Math.Min(own, softMax));
        BinaryPrimitives.WriteInt64LittleEndian(limit.AsSpan(sizeof(long)), Math.Min(own, hardMax));
        calls.Try(SystemCall.Prlimit, 0, openFiles, calls.Bytes(limit), 0);
    }

    private static void SwitchUser(SyscallScript calls, ContainerUser user, string workingDirectory)
    {
        LimitOpenFiles(calls);
        SetUser(calls, user);

        // Must follow the change of user, which clears the signal. Without its shim, a container would have no log and
        // no exit code.
        const int setParentDeathSignal = 1;
        calls.Require("set the death signal", SystemCall.Prctl, setParentDeathSignal, Native.SigKill, 0, 0, 0);
        const int umask = 18;
        calls.Try(SystemCall.Umask, umask);
        ChangeDirectory(calls, workingDirectory);
    }

    /// <summary>Adds the steps that execute a command, which is looked up in the variables' PATH.</summary>
    public static void Execute(
        SyscallScript calls, IReadOnlyList<string> argv, IReadOnlyDictionary<string, string> variables)
    {
        // glibc's posix_spawn leaves its two internal signals ignored, and execve would preserve that.
        const int actionBytes = 32;
        foreach (var signal in (ReadOnlySpan<int>)[32, 33])
        {
            calls.Try(SystemCall.SetSignalAction, signal, calls.Bytes(new byte[actionBytes]), 0, sizeof(long));
        }

        var arguments = calls.CStringArray([.. argv]);
        var environment = calls.CStringArray([.. variables.Select(pair => $"{pair.Key}={pair.Value}")]);
        var executable = argv[0];
        var directories = executable.Contains('/') ? [""] : variables.GetValueOrDefault("PATH", "").Split(':')
            .Select(directory => $"{directory}/").ToArray();
        for (var i = 0; i < directories.Length; i++)
        {
            var place = directories.Length == 1 ? "" : ": executable file not found in $PATH";
            var step = calls.Require($"exec: \"{executable}\"{place}", SystemCall.Execve,
                calls.CString(directories[i] + executable), arguments, environment);
            if (i < directories.Length - 1) step.AfterError = null;
        }
    }
}
