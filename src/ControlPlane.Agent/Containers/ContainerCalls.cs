using System.Buffers.Binary;
using System.Globalization;
using ControlPlane.Agent.Linux;
using static ControlPlane.Agent.Containers.CommonCalls;

namespace ControlPlane.Agent.Containers;

/// <summary>Builds the syscall scripts that set up a container and execute its command.</summary>
/// <remarks>
/// File descriptors of the interpreter: 0 stdin, 1 the log, 2 the write end of stdin, 3 the script, 4
/// <see cref="ReportDescriptor"/>, 5 <see cref="NoteDescriptor"/>, 6 and 7 the output pipe or the two sides of the PTY.
/// </remarks>
internal static class ContainerCalls
{
    /// <summary>The shim's end of the container's stdin, if that is a pipe.</summary>
    public const int InputWriter = 2;

    /// <summary>The shim's end of the container's output. With a PTY, input is written here too.</summary>
    public const int OutputReader = 6;

    private const int ListDescriptor = 3;

    public static CallList Start(ContainerStart start)
    {
        var calls = new CallList();
        calls.Try(SystemCall.CloseRange, OutputWriter + 1, uint.MaxValue, 0);

        // The first process becomes the shim. Block all signals: a service manager that stops the agent may signal the
        // shim too.
        calls.Try(SystemCall.SetSignalMask, 0, calls.Bytes([255, 255, 255, 255, 255, 255, 255, 255]), 0, sizeof(long));
        var status = calls.Bytes(new byte[sizeof(long)]);
        if (start.Target is { } target) Enter(calls, $"/proc/{target}/ns/pid", NewProcesses, "the PID namespace");
        var isInit = start is { Target: null, HasHostPid: false };
        var spaces = NewMounts | NewNames | (isInit ? NewProcesses : 0);
        var clone = calls.Do("clone", SystemCall.Clone, spaces | 17 /* SIGCHLD */, 0, 0, 0, 0);
        clone.ResultIn = status;
        Keep(calls, status);

        clone.AfterZero = calls.Next;
        calls.Try(SystemCall.SetSignalMask, 2, calls.Bytes(new byte[sizeof(long)]), 0, sizeof(long));
        calls.Do("redirect stdout", SystemCall.Duplicate, OutputWriter, 1, 0);
        calls.Do("redirect stderr", SystemCall.Duplicate, OutputWriter, 2, 0);
        if (start.HasTerminal) BeginSession(calls, hasTerminal: true);
        else if (!isInit) calls.Do("create a process group", SystemCall.SetProcessGroup, 0, 0);

        // Lets the container's user open /dev/stdout by path.
        calls.Try(SystemCall.ChangeOwnerOfOpen, 1, start.User.User, start.User.Group);
        for (var descriptor = ListDescriptor; descriptor <= OutputWriter; descriptor++) CloseOnExec(calls, descriptor);
        foreach (var group in start.Groups) WriteFile(calls, group, "0");
        SetOomScore(calls, start.OomScore);
        if (!UserNamespace.IsRootless) calls.Try(SystemCall.Unshare, NewControlGroups);
        calls.Do("set the hostname", SystemCall.SetHostName, calls.Text(start.HostName), start.HostName.Length);
        if (start.Network is { } network) Enter(calls, network, NetworkCalls.NewNetwork, "the pod's network namespace");
        if (start.Ipc is { } ipc) Enter(calls, ipc, NewMessages, "the pod's IPC namespace");
        RootCalls.EnterRoot(calls, start);

        // Through /proc/self/fd, an image could place its working directory or executable in any directory that is
        // still open.
        CloseOthers(calls, uint.MaxValue);
        MakeFolder(calls, start.WorkingDirectory);
        if (start.IsRootReadOnly) Mount(calls, "", "/", null, Bind | Remount | ReadOnly | NoDevices);
        if (UserNamespace.IsRootless) MapUser(calls, start.User);
        Restrict(calls, start.Rights);
        BecomeUser(calls, start.User, start.WorkingDirectory);
        Execute(calls, start.Words, start.Variables);
        ReportFailure(calls);
        return calls;
    }

    /// <summary>
    /// Builds the script that executes a command in a running container. The interpreter waits for the command and
    /// writes its wait status to <see cref="ReportDescriptor"/>.
    /// </summary>
    /// <param name="pid">The container's main process.</param>
    /// <param name="groups">See <see cref="ContainerStart.Groups"/>.</param>
    /// <param name="words">See <see cref="ContainerStart.Words"/>.</param>
    /// <param name="hasTerminal">Whether descriptor 0 is a PTY that becomes the controlling terminal.</param>
    public static CallList Join(int pid, IReadOnlyList<string> groups, IReadOnlyList<string> words,
        IReadOnlyDictionary<string, string> variables, ContainerUser user, ContainerRights rights,
        string workingDirectory, bool hasTerminal)
    {
        var calls = new CallList();
        calls.Try(SystemCall.CloseRange, NoteDescriptor, uint.MaxValue, 0);
        SetOomScore(calls, int.Parse(File.ReadAllText($"/proc/{pid}/oom_score_adj"), CultureInfo.InvariantCulture));
        for (var i = 0; i < groups.Count; i++)
        {
            Open(calls, groups[i], Native.OpenWriteOnly | Native.OpenCloseOnExec);
            calls.Do("duplicate a cgroup descriptor", SystemCall.Duplicate, 0, FirstVolume + i, Native.OpenCloseOnExec);
        }

        // Open all namespaces before joining any: inside them, the PID refers to another process.
        (string Name, int Kind)[] spaces =
        [
            ("cgroup", NewControlGroups), ("ipc", NewMessages), ("uts", NewNames), ("net", NetworkCalls.NewNetwork),
            ("pid", NewProcesses), ("mnt", NewMounts), ("user", NewUsers),
        ];

        // Skip namespaces shared with the agent: joining them requires privileges that a rootless agent lacks.
        static string? Identity(string process, string name) => new FileInfo($"/proc/{process}/ns/{name}").LinkTarget;
        spaces = Array.FindAll(spaces, space => Identity($"{pid}", space.Name) != Identity("thread-self", space.Name));
        var opened = spaces.Select(space => Open(calls, $"/proc/{pid}/ns/{space.Name}", Native.OpenCloseOnExec))
            .ToList();
        for (var i = 0; i < spaces.Length; i++)
        {
            opened[i].ResultTo = (calls.Next, 0);
            calls.Do($"join the {spaces[i].Name} namespace", SystemCall.EnterNamespace, 0, spaces[i].Kind);
        }

        var status = calls.Bytes(new byte[sizeof(long)]);
        var clone = calls.Do("clone", SystemCall.Clone, 17 /* SIGCHLD */, 0, 0, 0, 0);

        // The agent reads the output until EOF, so this process must not hold it open.
        for (var descriptor = 0; descriptor <= 2; descriptor++) calls.Try(SystemCall.Close, descriptor);
        calls.Try(SystemCall.Wait, -1, status, 0, 0);
        calls.Try(SystemCall.Write, ReportDescriptor, status, sizeof(long));
        calls.Try(SystemCall.ExitAll, 0);

        clone.AfterZero = calls.Next;
        CloseOnExec(calls, ListDescriptor);
        CloseOnExec(calls, ReportDescriptor);
        for (var i = 0; i < groups.Count; i++)
        {
            calls.Do($"join {groups[i]}", SystemCall.Write, FirstVolume + i, calls.Text("0"), 1);
        }

        // Background processes that the command starts keep running until the container exits.
        BeginSession(calls, hasTerminal);
        Restrict(calls, rights);
        BecomeUser(calls, user, workingDirectory);
        Execute(calls, words, variables);
        ReportFailure(calls);
        return calls;
    }

    /// <summary>
    /// Adds the shim's loop: copy the output to the log, wait for the process, and record its wait status.
    /// </summary>
    private static void Keep(CallList calls, CallList.Argument status)
    {
        calls.Do("record the PID", SystemCall.Write, NoteDescriptor, status, sizeof(long));
        foreach (var descriptor in (ReadOnlySpan<int>)[0, ListDescriptor, ReportDescriptor, OutputWriter])
        {
            calls.Try(SystemCall.Close, descriptor);
        }

        // Poll first: the PTY becomes non-blocking once the agent has attached to it.
        var wait = calls.Next;
        calls.Try(SystemCall.Poll, calls.Bytes([OutputReader, 0, 0, 0, (byte)Native.PollIn, 0, 0, 0]), 1, 0, 0);
        var read = calls.Next;
        var fromProgram = calls.Try(SystemCall.Read, OutputReader, CallList.Buffer, CallList.BufferBytes);
        fromProgram.ResultTo = (read + 1, 2);
        fromProgram.AfterZero = fromProgram.AfterError = read + 2;
        var toLog = calls.Try(SystemCall.Write, 1, CallList.Buffer, 0);
        toLog.AfterMore = toLog.AfterZero = toLog.AfterError = wait;
        calls.Try(SystemCall.Wait, -1, status, 0, 0);
        calls.Try(SystemCall.Write, NoteDescriptor, status, sizeof(long));
        calls.Try(SystemCall.ExitAll, 0);
    }

    // A negative score requires CAP_SYS_RESOURCE. Without it, the container inherits the agent's score.
    private static void SetOomScore(CallList calls, int score) =>
        WriteFile(calls, "/proc/self/oom_score_adj", score.ToString(CultureInfo.InvariantCulture)).AfterError = null;

    /// <summary>Maps a rootless agent's only UID and GID to the container's, in a nested user namespace.</summary>
    private static void MapUser(CallList calls, ContainerUser user)
    {
        if (user is { User: 0, Group: 0 }) return;
        calls.Do("create a user namespace", SystemCall.Unshare, NewUsers);
        WriteFile(calls, "/proc/self/uid_map", $"{user.User} 0 1");
        WriteFile(calls, "/proc/self/gid_map", $"{user.Group} 0 1");
    }

    private static void BeginSession(CallList calls, bool hasTerminal)
    {
        const int takeTerminal = 0x540e;
        calls.Do("create a session", SystemCall.NewSession);
        if (hasTerminal) calls.Do("set the controlling terminal", SystemCall.ControlDevice, 0, takeTerminal, 0);
    }

    // Requires root, so it must run before the user is changed.
    private static void Restrict(CallList calls, ContainerRights rights)
    {
        const int dropFromBounding = 24, capabilityMax = 63, noNewPrivileges = 38, setFilter = 1;
        for (var capability = 0; capability <= capabilityMax; capability++)
        {
            // Ignore errors: the kernel returns one for capabilities that it does not support.
            if ((rights.Capabilities >> capability & 1) == 0)
            {
                calls.Try(SystemCall.ControlProcess, dropFromBounding, capability, 0, 0, 0);
            }
        }

        if (!rights.MayEscalate) calls.Do("set no_new_privs", SystemCall.ControlProcess, noNewPrivileges, 1);
        if (!rights.IsFiltered) return;
        var filter = CallFilter.Of(rights);
        var countAndAddress = new byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt32LittleEndian(countAndAddress, filter.Length / CallFilter.InstructionBytes);
        calls.Do("load the seccomp filter (seccompProfile Unconfined skips it)", SystemCall.FilterCalls, setFilter, 0,
            calls.Pointing(countAndAddress, sizeof(long), calls.Bytes(filter)));
    }

    private static void BecomeUser(CallList calls, ContainerUser user, string workingDirectory)
    {
        // .NET raises its own RLIMIT_NOFILE. Lower it, since some programs close every descriptor up to the limit.
        const int openFiles = 7;
        var limit = new byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(limit, 1024);
        BinaryPrimitives.WriteInt64LittleEndian(limit.AsSpan(sizeof(long)), 524_288);
        calls.Try(SystemCall.SetLimit, 0, openFiles, calls.Bytes(limit), 0);

        SetUser(calls, user);

        // Must follow the change of user, which clears the signal. Without its shim, a container would have no log and
        // no exit code.
        const int setParentDeathSignal = 1;
        calls.Do("set the death signal", SystemCall.ControlProcess, setParentDeathSignal, Native.SigKill, 0, 0, 0);
        const int othersMayNotWrite = 18;
        calls.Try(SystemCall.SetFileMask, othersMayNotWrite);
        ChangeFolder(calls, workingDirectory);
    }

    private static void Execute(
        CallList calls, IReadOnlyList<string> words, IReadOnlyDictionary<string, string> variables)
    {
        // glibc's posix_spawn leaves its two internal signals ignored, and execve would preserve that.
        const int actionBytes = 32;
        foreach (var signal in (ReadOnlySpan<int>)[32, 33])
        {
            calls.Try(SystemCall.SetSignalAction, signal, calls.Bytes(new byte[actionBytes]), 0, sizeof(long));
        }

        var arguments = calls.Texts([.. words]);
        var environment = calls.Texts([.. variables.Select(pair => $"{pair.Key}={pair.Value}")]);
        var program = words[0];
        var folders = program.Contains('/') ? [""] : variables.GetValueOrDefault("PATH", "").Split(':')
            .Select(folder => $"{folder}/").ToArray();
        for (var i = 0; i < folders.Length; i++)
        {
            var place = folders.Length == 1 ? "" : ": executable file not found in $PATH";
            var step = calls.Do($"exec: \"{program}\"{place}", SystemCall.Execute,
                calls.Text(folders[i] + program), arguments, environment);
            if (i < folders.Length - 1) step.AfterError = null;
        }
    }
}
