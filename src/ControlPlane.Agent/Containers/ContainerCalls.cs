using System.Buffers.Binary;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Containers;

/// <summary>The system calls between an agent's order and the first instruction of a container's program, in order.
/// </summary>
/// <remarks>Descriptors of the process that runs them: 0 the input, 1 the log, 2 the input's other end, 3 the list,
/// 4 <see cref="ReportDescriptor"/>, 5 <see cref="NoteDescriptor"/>, 6 and 7 the pipe of the program's
/// output, or the two sides of its terminal.</remarks>
internal static class ContainerCalls
{
    /// <summary>Takes the 16 bytes of a failure; closed without any when the program runs.</summary>
    public const int ReportDescriptor = 4;

    /// <summary>Takes the program's pid when it starts and its status when it has ended, eight bytes each.</summary>
    public const int NoteDescriptor = 5;

    /// <summary>The keeper's end of the program's input, when that is a pipe.</summary>
    public const int InputWriter = 2;

    /// <summary>The keeper's end of the program's output. A terminal takes the input there too.</summary>
    public const int OutputReader = 6;

    private const int ListDescriptor = 3;
    private const int OutputWriter = 7;

    // In the place of a folder's descriptor: the working folder.
    private const int Here = -100;

    // Mounts that are prepared before the machine's files go out of sight. Lower numbers serve for a moment.
    private const int OwnProc = 38, MachineDevices = 39, FirstVolume = 40;

    private const int NewMounts = 0x20000, NewProcesses = 0x20000000, NewNames = 0x4000000, NewMessages = 0x8000000;
    private const int NewControlGroups = 0x2000000;

    private const long ReadOnly = 1, NoSetUser = 2, NoDevices = 4, NoExecute = 8, Remount = 32, Bind = 4096;
    private const long Recursive = 16384, Private = 1 << 18, Slave = 1 << 19;

    private const int PathOnly = FileCalls.PathOnly | Native.OpenCloseOnExec;

    private static readonly (string Name, int Major, int Minor)[] Devices =
        [("null", 1, 3), ("zero", 1, 5), ("full", 1, 7), ("random", 1, 8), ("urandom", 1, 9), ("tty", 5, 0)];

    /// <summary>The folders that must be in <see cref="ContainerStart.Writable"/>.</summary>
    public static IReadOnlyList<string> WritableFolders { get; } = ["upper", "work", "root"];

    public static CallList Start(ContainerStart start)
    {
        var calls = new CallList();
        calls.Try(SystemCall.CloseRange, OutputWriter + 1, uint.MaxValue, 0);

        // The first process is the keeper. A service manager that stops the agent may signal it too.
        calls.Try(SystemCall.SetSignalMask, 0, calls.Bytes([255, 255, 255, 255, 255, 255, 255, 255]), 0, sizeof(long));
        var status = calls.Bytes(new byte[sizeof(long)]);
        if (start.Target is { } target)
        {
            Open(calls, $"/proc/{target}/ns/pid", Native.OpenCloseOnExec);
            calls.Do("join the processes of the target", SystemCall.EnterNamespace, 0, NewProcesses);
        }

        var spaces = NewMounts | NewNames | NewMessages | (start.Target is null ? NewProcesses : 0);
        var clone = calls.Do("clone", SystemCall.Clone, spaces | 17 /* SIGCHLD */, 0, 0, 0, 0);
        clone.ResultIn = status;
        Keep(calls, status);

        clone.AfterZero = calls.Next;
        calls.Try(SystemCall.SetSignalMask, 2, calls.Bytes(new byte[sizeof(long)]), 0, sizeof(long));
        calls.Do("redirect the output", SystemCall.Duplicate, OutputWriter, 1, 0);
        calls.Do("redirect the errors", SystemCall.Duplicate, OutputWriter, 2, 0);
        if (start.HasTerminal) BeginSession(calls, hasTerminal: true);

        // Otherwise the program could not open /dev/stdout by name.
        calls.Try(SystemCall.ChangeOwnerOfOpen, 1, start.User.User, start.User.Group);
        for (var descriptor = ListDescriptor; descriptor <= OutputWriter; descriptor++) CloseOnExec(calls, descriptor);
        foreach (var group in start.Groups)
        {
            Open(calls, group, Native.OpenWriteOnly | Native.OpenCloseOnExec);
            calls.Do($"join {group}", SystemCall.Write, 0, calls.Text("0"), 1);
        }

        calls.Try(SystemCall.Unshare, NewControlGroups);
        calls.Do("set the host name", SystemCall.SetHostName, calls.Text(start.HostName), start.HostName.Length);
        if (start.Network is { } network)
        {
            Open(calls, network, Native.OpenCloseOnExec);
            calls.Do("join the pod's network", SystemCall.EnterNamespace, 0, NetworkCalls.NewNetwork);
        }

        EnterRoot(calls, start);

        // Through /proc/self/fd, an image's working folder or program could lie in any folder that is still open.
        CloseOthers(calls, uint.MaxValue);
        MakeFolder(calls, start.WorkingDirectory);
        if (start.IsRootReadOnly) Mount(calls, "", "/", null, Bind | Remount | ReadOnly | NoDevices);
        Restrict(calls, start.Rights);
        BecomeUser(calls, start.User, start.WorkingDirectory);
        Execute(calls, start.Words, start.Variables);
        ReportFailure(calls);
        return calls;
    }

    /// <summary>One more program in a running container. The process that runs the list waits for it and
    /// writes its status to <see cref="ReportDescriptor"/>.</summary>
    /// <param name="pid">The container's own program.</param>
    /// <param name="groups">See <see cref="ContainerStart.Groups"/>.</param>
    /// <param name="words">See <see cref="ContainerStart.Words"/>.</param>
    /// <param name="hasTerminal">Descriptor 0 is a terminal, which becomes the program's own.</param>
    public static CallList Join(int pid, IReadOnlyList<string> groups, IReadOnlyList<string> words,
        IReadOnlyDictionary<string, string> variables, ContainerUser user, ContainerRights rights,
        string workingDirectory, bool hasTerminal)
    {
        var calls = new CallList();
        calls.Try(SystemCall.CloseRange, NoteDescriptor, uint.MaxValue, 0);
        for (var i = 0; i < groups.Count; i++)
        {
            Open(calls, groups[i], Native.OpenWriteOnly | Native.OpenCloseOnExec);
            calls.Do("keep a group", SystemCall.Duplicate, 0, FirstVolume + i, Native.OpenCloseOnExec);
        }

        // All are opened before the first is entered: the pid means another process inside.
        (string Name, int Kind)[] spaces =
        [
            ("cgroup", NewControlGroups), ("ipc", NewMessages), ("uts", NewNames), ("net", NetworkCalls.NewNetwork),
            ("pid", NewProcesses), ("mnt", NewMounts),
        ];
        var opened = spaces.Select(space => Open(calls, $"/proc/{pid}/ns/{space.Name}", Native.OpenCloseOnExec))
            .ToList();
        for (var i = 0; i < spaces.Length; i++)
        {
            opened[i].ResultTo = (calls.Next, 0);
            calls.Do($"enter the container ({spaces[i].Name})", SystemCall.EnterNamespace, 0, spaces[i].Kind);
        }

        var status = calls.Bytes(new byte[sizeof(long)]);
        var clone = calls.Do("clone", SystemCall.Clone, 17 /* SIGCHLD */, 0, 0, 0, 0);

        // The agent reads the output to its end: this process must not hold it.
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

        // What it leaves in the background lives on until the container ends.
        BeginSession(calls, hasTerminal);
        Restrict(calls, rights);
        BecomeUser(calls, user, workingDirectory);
        Execute(calls, words, variables);
        ReportFailure(calls);
        return calls;
    }

    /// <summary>The keeper passes the output on to the log, waits, and notes how the program ended.</summary>
    private static void Keep(CallList calls, CallList.Argument status)
    {
        calls.Do("note the pid", SystemCall.Write, NoteDescriptor, status, sizeof(long));
        foreach (var descriptor in (ReadOnlySpan<int>)[0, ListDescriptor, ReportDescriptor, OutputWriter])
        {
            calls.Try(SystemCall.Close, descriptor);
        }

        // A read of a terminal does not wait once the agent has attached to it.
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

    private static void EnterRoot(CallList calls, ContainerStart start)
    {
        var root = $"{start.Writable}/root";

        // Only a copy made before the next step stays in the peer group of the host's mount.
        KeepVolumes(calls, start.Mounts, isBidirectional: true);
        Mount(calls, "", "/", null, Recursive | Slave);
        ChangeFolder(calls, start.LayerRoot);
        if (start.WritesInMemory)
        {
            Mount(calls, "tmpfs", start.Writable, "tmpfs", NoDevices);
            foreach (var name in WritableFolders) MakeFolder(calls, $"{start.Writable}/{name}");
        }

        var isPrivileged = start.Rights.IsPrivileged;
        if (isPrivileged)
        {
            Open(calls, "/dev", PathOnly);
            KeepMounts(calls, MachineDevices);
        }

        // Relative names: a page of memory holds the options of 200 layers. No devices: an image may bring the
        // machine's disk.
        var writable = start.Writable.Replace("\\", "\\\\").Replace(",", "\\,");
        Mount(calls, "overlay", root, "overlay", NoDevices,
            $"lowerdir={string.Join(':', start.Layers.Reverse())},upperdir={writable}/upper,workdir={writable}/work");
        KeepVolumes(calls, start.Mounts, isBidirectional: false);
        KeepProc(calls);
        var oldRoot = Open(calls, "/", PathOnly);
        ChangeFolder(calls, root);
        calls.Do("make the image the root", SystemCall.SetRoot, calls.Text("."), calls.Text("."));

        // Inside a user namespace the kernel gives a sysfs only while the old one is there.
        MakeRealFolder(calls, "/sys");
        var ofKernel = NoSetUser | NoDevices | NoExecute | (isPrivileged ? 0 : ReadOnly);
        Mount(calls, "sysfs", "/sys", "sysfs", ofKernel);
        TryMount(calls, "cgroup2", "/sys/fs/cgroup", "cgroup2", ofKernel);

        // Until it is unmounted, "/.." leads to the old root. So no link of the image is followed before.
        oldRoot.ResultTo = (calls.Next, 0);
        calls.Do("go to the old root", SystemCall.ChangeToOpenFolder, 0);
        calls.Do("part from the old root", SystemCall.Mount, calls.Text(""), calls.Text("."), 0, Recursive | Slave, 0);
        const int detach = 2;
        calls.Do("unmount the old root", SystemCall.Unmount, calls.Text("."), detach);
        ChangeFolder(calls, "/");

        MakeRealFolder(calls, "/dev");
        if (isPrivileged) Attach(calls, MachineDevices, "/dev");
        else MakeDevices(calls);
        MountDeviceFolders(calls);
        for (var i = 0; i < start.Mounts.Count; i++) MountVolume(calls, start.Mounts[i], FirstVolume + i);

        // After the volumes: a link in the place of one could lead through /proc/self/fd to the machine's files.
        MakeRealFolder(calls, "/proc");
        Attach(calls, OwnProc, "/proc");
        if (!isPrivileged) HideMachine(calls);
    }

    private static void KeepVolumes(CallList calls, IReadOnlyList<BindMount> mounts, bool isBidirectional)
    {
        foreach (var (index, mount) in mounts.Index())
        {
            if (mount.Propagation == MountPropagation.Bidirectional != isBidirectional) continue;
            OpenVolume(calls, mount);
            KeepMounts(calls, FirstVolume + index);
        }
    }

    /// <summary>Keeps a copy of the mounts at and below the path that the last step has opened.</summary>
    private static void KeepMounts(CallList calls, int descriptor)
    {
        const int copy = 1, emptyPath = 0x1000, recursive = 0x8000;
        var step = calls.Do("copy the mounts of a volume", SystemCall.CopyMounts, 0, calls.Text(""),
            copy | emptyPath | recursive | Native.OpenCloseOnExec);
        KeepResult(calls, step, descriptor);
    }

    /// <summary>Keeps a <c>/proc</c> of the container's processes that is mounted nowhere yet.</summary>
    private static void KeepProc(CallList calls)
    {
        const string purpose = "make a /proc";
        const int closeOnExec = 1, setText = 1, create = 6;
        var proc = calls.Text("proc");
        KeepResult(calls, calls.Do(purpose, SystemCall.OpenFileSystem, proc, closeOnExec), OwnProc);
        calls.Do(purpose, SystemCall.ConfigureFileSystem, OwnProc, setText, calls.Text("source"), proc, 0);
        calls.Do(purpose, SystemCall.ConfigureFileSystem, OwnProc, create, 0, 0, 0);
        var step = calls.Do(
            purpose, SystemCall.MountFileSystem, OwnProc, closeOnExec, NoSetUser | NoDevices | NoExecute);
        KeepResult(calls, step, OwnProc);
    }

    /// <summary>Gives a fixed number to the descriptor that the last step returns.</summary>
    private static void KeepResult(CallList calls, CallList.Step last, int descriptor)
    {
        last.ResultTo = (calls.Next, 0);
        calls.Do("keep a mount", SystemCall.Duplicate, 0, descriptor, Native.OpenCloseOnExec);
        CloseOthers(calls, OwnProc - 1);
    }

    private static void CloseOthers(CallList calls, uint last) =>
        calls.Do("close descriptors (needs Linux 5.9)", SystemCall.CloseRange, OutputWriter + 1, last, 0);

    private static void Attach(CallList calls, int descriptor, string target)
    {
        const int emptySource = 4, followLinks = 0x10;
        calls.Do($"mount on {target}", SystemCall.AttachMounts, descriptor, calls.Text(""), Here,
            calls.Text(target), emptySource | followLinks);
    }

    /// <summary>Makes a folder in the root, and fails when the image has a link or a file in its place.</summary>
    private static void MakeRealFolder(CallList calls, string path)
    {
        MakeFolder(calls, path);
        calls.Do($"use {path} of the image, which must be a folder and no link", SystemCall.Open, Here,
            calls.Text(path), PathOnly | FileCalls.IsFolder | FileCalls.NoFollow, 0);
    }

    private static void MakeDevices(CallList calls)
    {
        Mount(calls, "tmpfs", "/dev", "tmpfs", NoSetUser, "mode=755,size=65536k");
        foreach (var (name, major, minor) in Devices)
        {
            const int characterDeviceForAll = 0x21b6, forAll = 0x1b6;
            var path = calls.Text($"/dev/{name}");
            calls.Do($"make /dev/{name}", SystemCall.MakeNode, Here, path, characterDeviceForAll, major << 8 | minor);
            calls.Do($"open /dev/{name} to all", SystemCall.ChangeMode, Here, path, forAll);
        }

        foreach (var (name, target) in (ReadOnlySpan<(string, string)>)
            [("fd", "/proc/self/fd"), ("stdin", "/proc/self/fd/0"), ("stdout", "/proc/self/fd/1"),
                ("stderr", "/proc/self/fd/2"), ("ptmx", "pts/ptmx")])
        {
            calls.Do($"make /dev/{name}", SystemCall.MakeLink, calls.Text(target), Here, calls.Text($"/dev/{name}"));
        }
    }

    private static void MountDeviceFolders(CallList calls)
    {
        MakeFolder(calls, "/dev/pts");
        Mount(calls, "devpts", "/dev/pts", "devpts", NoSetUser | NoExecute,
            "newinstance,ptmxmode=0666,mode=0620,gid=5");
        MakeFolder(calls, "/dev/shm");
        Mount(calls, "shm", "/dev/shm", "tmpfs", NoSetUser | NoDevices | NoExecute, "mode=1777,size=65536k");
        MakeFolder(calls, "/dev/mqueue");
        Mount(calls, "mqueue", "/dev/mqueue", "mqueue", NoSetUser | NoDevices | NoExecute);
    }

    // A running container may put a link in the place of a subPath after the agent has looked.
    private static void OpenVolume(CallList calls, BindMount mount)
    {
        Open(calls, mount.Volume ?? mount.Source, PathOnly);
        if (mount.Volume is null) return;
        const long withoutLinks = 4;
        var how = ((long[])[PathOnly, 0, withoutLinks]).SelectMany(BitConverter.GetBytes).ToArray();
        var path = Path.GetRelativePath(mount.Volume, mount.Source);
        var step = calls.Do(
            $"open subPath {path}", SystemCall.OpenBelow, 0, calls.Text(path), calls.Bytes(how), how.Length);
        step.ResultTo = (calls.Next, 0);
    }

    private static void MountVolume(CallList calls, BindMount volume, int descriptor)
    {
        var isFolder = Directory.Exists(volume.Source);
        MakeFolder(calls, isFolder ? volume.Target : Path.GetDirectoryName(volume.Target)!);
        if (!isFolder)
        {
            // Mounted over, so an empty file will do. The image may have a named pipe there, which would wait.
            const int mode = 0x1a4;
            var file = calls.Try(SystemCall.Open, Here, calls.Text(volume.Target),
                FileCalls.Create | FileCalls.NonBlocking | Native.OpenWriteOnly | Native.OpenCloseOnExec, mode);
            file.AfterError = calls.Next + 1;
            file.ResultTo = (calls.Next, 0);
            calls.Try(SystemCall.Close, 0);
        }

        Attach(calls, descriptor, volume.Target);
        if (!isFolder)
        {
            // No link leads through a file, so the path still means the same place.
            if (volume.IsReadOnly) Mount(calls, "", volume.Target, null, Bind | Remount | ReadOnly);
            return;
        }

        // Not by its path: with links in it, that may lead elsewhere now.
        calls.Do($"go to {volume.Target}", SystemCall.ChangeToOpenFolder, descriptor);
        if (volume.Propagation == MountPropagation.None) Mount(calls, "", ".", null, Recursive | Private);
        if (volume.IsReadOnly) Mount(calls, "", ".", null, Bind | Remount | ReadOnly);
        ChangeFolder(calls, "/");
    }

    /// <summary>Hides or protects the parts of <c>/proc</c> and <c>/sys</c> that concern the machine.</summary>
    private static void HideMachine(CallList calls)
    {
        foreach (var path in MachinePaths.ReadOnly)
        {
            TryMount(calls, path, path, null, Bind | Recursive);
            TryMount(calls, "", path, null, Bind | Remount | ReadOnly | NoSetUser | NoDevices | NoExecute);
        }

        foreach (var path in MachinePaths.HiddenFiles) TryMount(calls, "/dev/null", path, null, Bind);
        foreach (var path in MachinePaths.HiddenFolders) TryMount(calls, "tmpfs", path, "tmpfs", ReadOnly);
    }

    private static void BeginSession(CallList calls, bool hasTerminal)
    {
        const int takeTerminal = 0x540e;
        calls.Do("begin a session", SystemCall.NewSession);
        if (hasTerminal) calls.Do("take the terminal", SystemCall.ControlDevice, 0, takeTerminal, 0);
    }

    // Before the change of user: only root may do this.
    private static void Restrict(CallList calls, ContainerRights rights)
    {
        const int dropFromBounding = 24, capabilityMax = 63, noNewPrivileges = 38, setFilter = 1;
        for (var capability = 0; capability <= capabilityMax; capability++)
        {
            // Those that a kernel does not have, it refuses to drop.
            if ((rights.Capabilities >> capability & 1) == 0)
            {
                calls.Try(SystemCall.ControlProcess, dropFromBounding, capability, 0, 0, 0);
            }
        }

        if (!rights.MayEscalate) calls.Do("forbid new privileges", SystemCall.ControlProcess, noNewPrivileges, 1);
        if (!rights.IsFiltered) return;
        var filter = CallFilter.Of(rights);
        var countAndAddress = new byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt32LittleEndian(countAndAddress, filter.Length / CallFilter.InstructionBytes);
        calls.Do("filter system calls (seccompProfile Unconfined does without)", SystemCall.FilterCalls, setFilter, 0,
            calls.Pointing(countAndAddress, sizeof(long), calls.Bytes(filter)));
    }

    private static void BecomeUser(CallList calls, ContainerUser user, string workingDirectory)
    {
        // .NET had raised its own; programs close all up to the limit.
        const int openFiles = 7;
        var limit = new byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(limit, 1024);
        BinaryPrimitives.WriteInt64LittleEndian(limit.AsSpan(sizeof(long)), 524_288);
        calls.Try(SystemCall.SetLimit, 0, openFiles, calls.Bytes(limit), 0);

        var groups = user.Groups.SelectMany(BitConverter.GetBytes).ToArray();
        calls.Do("set groups", SystemCall.SetGroups, user.Groups.Length, calls.Bytes(groups));
        calls.Do("set the group", SystemCall.SetGroup, user.Group, user.Group, user.Group);
        calls.Do("set the user", SystemCall.SetUser, user.User, user.User, user.User);

        // After the change of user, which clears it: without its keeper a program would have no log and no exit code.
        const int setParentDeathSignal = 1;
        calls.Do("end with the keeper", SystemCall.ControlProcess, setParentDeathSignal, Native.SigKill, 0, 0, 0);
        const int othersMayNotWrite = 18;
        calls.Try(SystemCall.SetFileMask, othersMayNotWrite);
        ChangeFolder(calls, workingDirectory);
    }

    private static void Execute(
        CallList calls, IReadOnlyList<string> words, IReadOnlyDictionary<string, string> variables)
    {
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

    private static void ReportFailure(CallList calls)
    {
        calls.OnFailure = calls.Next;
        const int reportBytes = 16, failed = 127;
        calls.Try(SystemCall.Write, ReportDescriptor, CallList.Address, reportBytes);
        calls.Try(SystemCall.ExitAll, failed);
    }

    private static void CloseOnExec(CallList calls, int descriptor)
    {
        const int setFlags = 2, closeOnExec = 1;
        calls.Try(SystemCall.ControlDescriptor, descriptor, setFlags, closeOnExec);
    }

    /// <summary>Opens a path for the next step, whose first argument the descriptor becomes.</summary>
    private static CallList.Step Open(CallList calls, string path, int flags)
    {
        var step = calls.Do($"open {path}", SystemCall.Open, Here, calls.Text(path), flags, 0);
        step.ResultTo = (calls.Next, 0);
        return step;
    }

    private static void ChangeFolder(CallList calls, string path) =>
        calls.Do($"go to {path}", SystemCall.ChangeFolder, calls.Text(path));

    /// <summary>Makes a folder and those above it; it may be there.</summary>
    private static void MakeFolder(CallList calls, string path)
    {
        const int mode = 0x1ed;
        for (var slash = path.IndexOf('/', 1); slash > 0; slash = path.IndexOf('/', slash + 1))
        {
            calls.Try(SystemCall.MakeFolder, Here, calls.Text(path[..slash]), mode);
        }

        calls.Try(SystemCall.MakeFolder, Here, calls.Text(path), mode);
    }

    private static CallList.Step Mount(
        CallList calls, string source, string target, string? type, long flags, string options = "") =>
        calls.Do($"mount {type ?? source} on {target}", SystemCall.Mount, calls.Text(source), calls.Text(target),
            type is null ? 0 : calls.Text(type), flags, options.Length == 0 ? 0 : calls.Text(options));

    private static void TryMount(CallList calls, string source, string target, string? type, long flags) =>
        Mount(calls, source, target, type, flags).AfterError = null;
}
