using ControlPlane.Agent.Layers;
using ControlPlane.Agent.Linux;
using static ControlPlane.Agent.Containers.CommonCalls;

namespace ControlPlane.Agent.Containers;

/// <summary>Adds the system calls that assemble a container's root file system and pivot into it.</summary>
internal static class RootCalls
{
    private static readonly (string Name, int Major, int Minor)[] Devices =
        [("null", 1, 3), ("zero", 1, 5), ("full", 1, 7), ("random", 1, 8), ("urandom", 1, 9), ("tty", 5, 0)];

    public static void EnterRoot(CallList calls, ContainerStart start)
    {
        var root = $"{start.Writable}/root";

        // A user namespace cannot create device nodes, nor mount sysfs while in the host's network namespace.
        var isRootless = UserNamespace.IsRootless;
        IReadOnlyList<BindMount> mounts = !isRootless ? start.Mounts :
        [
            .. Devices.Select(device => $"/dev/{device.Name}").Append("/sys")
                .Select(path => new BindMount(path, path, IsReadOnly: false)),
            .. start.Mounts,
        ];

        // Only a clone made before the next step stays in the peer group of the host's mount.
        KeepVolumes(calls, mounts, isBidirectional: true);
        Mount(calls, "", "/", null, Recursive | Slave);
        ChangeFolder(calls, start.LayerRoot);
        if (start.WritesInMemory)
        {
            Mount(calls, "tmpfs", start.Writable, "tmpfs", NoDevices);
            foreach (var name in ContainerStart.WritableFolders) MakeFolder(calls, $"{start.Writable}/{name}");
        }

        var isPrivileged = start.Rights.IsPrivileged;
        var hasHostDevices = isPrivileged && !isRootless;
        if (hasHostDevices)
        {
            Open(calls, "/dev", PathOnly);
            KeepMounts(calls, MachineDevices);
        }

        // Relative layer names let the options for 200 layers fit in one page. nodev, because an image could contain a
        // device node for the host's disk.
        var writable = start.Writable.Replace("\\", "\\\\").Replace(",", "\\,");
        Mount(calls, "overlay", root, "overlay", NoDevices,
            $"lowerdir={string.Join(':', start.Layers.Reverse())},upperdir={writable}/upper,workdir={writable}/work"
                + (LayerPrivileges.IsRootless ? ",userxattr" : ""));
        KeepVolumes(calls, mounts, isBidirectional: false);
        KeepProc(calls);
        var oldRoot = Open(calls, "/", PathOnly);
        ChangeFolder(calls, root);
        calls.Do("pivot_root into the image", SystemCall.SetRoot, calls.Text("."), calls.Text("."));

        // In a user namespace, the kernel allows mounting sysfs only while the old one is still visible.
        MakeRealFolder(calls, "/sys");
        if (!isRootless) MountSys(calls, NoSetUser | NoDevices | NoExecute | (isPrivileged ? 0 : ReadOnly));

        // "/.." leads to the old root until it is unmounted, so no symlink in the image may be followed before this.
        oldRoot.ResultTo = (calls.Next, 0);
        calls.Do("chdir to the old root", SystemCall.ChangeToOpenFolder, 0);
        calls.Do("make old root rslave", SystemCall.Mount, calls.Text(""), calls.Text("."), 0, Recursive | Slave, 0);
        const int detach = 2;
        calls.Do("unmount the old root", SystemCall.Unmount, calls.Text("."), detach);
        ChangeFolder(calls, "/");

        // A separate bind mount stays writable when the root becomes read-only, and shows the image's files without
        // copying them.
        foreach (var path in start.ImageVolumes)
        {
            MakeFolder(calls, path);
            if (start.IsRootReadOnly) Mount(calls, path, path, null, Bind | Recursive);
        }

        MakeRealFolder(calls, "/dev");
        if (hasHostDevices) Attach(calls, MachineDevices, "/dev");
        else MakeDevices(calls);
        MountDeviceFolders(calls);
        for (var i = 0; i < mounts.Count; i++) MountVolume(calls, mounts[i], FirstVolume + i);

        // Mount /proc after the volumes: a symlink at a mount point could otherwise reach the host's files through
        // /proc/self/fd.
        MakeRealFolder(calls, "/proc");
        Attach(calls, OwnProc, "/proc");
        if (!isPrivileged) HideMachine(calls);
    }

    /// <summary>Mounts sysfs and the container's cgroups, where runtimes such as the JVM read their limits.</summary>
    private static void MountSys(CallList calls, long flags)
    {
        const string cgroups = ControlGroup.Machine;
        Mount(calls, "sysfs", "/sys", "sysfs", flags);
        if (ControlGroup.V1Hierarchies.Count == 0)
        {
            TryMount(calls, "cgroup2", cgroups, "cgroup2", flags);
            return;
        }

        Mount(calls, "tmpfs", cgroups, "tmpfs", flags & ~ReadOnly, "mode=755");
        foreach (var names in ControlGroup.V1Hierarchies)
        {
            MakeFolder(calls, $"{cgroups}/{names}");
            Mount(calls, "cgroup", $"{cgroups}/{names}", "cgroup", flags, names).AfterError = null;
            foreach (var name in names.Split(',').Where(name => name != names))
            {
                calls.Try(SystemCall.MakeLink, calls.Text(names), Here, calls.Text($"{cgroups}/{name}"));
            }
        }

        Mount(calls, "", cgroups, null, Bind | Remount | flags);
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

    /// <summary>
    /// Clones the mount tree at the path that the previous step opened, and stores it in the given descriptor.
    /// </summary>
    private static void KeepMounts(CallList calls, int descriptor)
    {
        const int copy = 1, emptyPath = 0x1000, recursive = 0x8000;
        var step = calls.Do("clone the mounts of a volume", SystemCall.CopyMounts, 0, calls.Text(""),
            copy | emptyPath | recursive | Native.OpenCloseOnExec);
        KeepResult(calls, step, descriptor);
    }

    /// <summary>Creates a detached procfs mount for the container's PID namespace.</summary>
    private static void KeepProc(CallList calls)
    {
        const string purpose = "create procfs";
        const int closeOnExec = 1, setText = 1, create = 6;
        var proc = calls.Text("proc");
        KeepResult(calls, calls.Do(purpose, SystemCall.OpenFileSystem, proc, closeOnExec), OwnProc);
        calls.Do(purpose, SystemCall.ConfigureFileSystem, OwnProc, setText, calls.Text("source"), proc, 0);
        calls.Do(purpose, SystemCall.ConfigureFileSystem, OwnProc, create, 0, 0, 0);
        var step = calls.Do(
            purpose, SystemCall.MountFileSystem, OwnProc, closeOnExec, NoSetUser | NoDevices | NoExecute);
        KeepResult(calls, step, OwnProc);
    }

    /// <summary>Moves the descriptor that the previous step returns to a fixed number.</summary>
    private static void KeepResult(CallList calls, CallList.Step last, int descriptor)
    {
        last.ResultTo = (calls.Next, 0);
        calls.Do("duplicate a mount descriptor", SystemCall.Duplicate, 0, descriptor, Native.OpenCloseOnExec);
        CloseOthers(calls, OwnProc - 1);
    }

    private static void Attach(CallList calls, int descriptor, string target)
    {
        const int emptySource = 4, followLinks = 0x10;
        calls.Do($"mount on {target}", SystemCall.AttachMounts, descriptor, calls.Text(""), Here,
            calls.Text(target), emptySource | followLinks);
    }

    /// <summary>Creates a directory in the root. Fails if the image has a symlink or a file at that path.</summary>
    private static void MakeRealFolder(CallList calls, string path)
    {
        MakeFolder(calls, path);
        calls.Do($"open {path} in the image (must be a directory, not a symlink)", SystemCall.Open, Here,
            calls.Text(path), PathOnly | FileCalls.IsFolder | FileCalls.NoFollow, 0);
    }

    private static void MakeDevices(CallList calls)
    {
        Mount(calls, "tmpfs", "/dev", "tmpfs", NoSetUser, "mode=755,size=65536k");
        foreach (var (name, major, minor) in UserNamespace.IsRootless ? [] : Devices)
        {
            const int characterDeviceForAll = 0x21b6, forAll = 0x1b6;
            var path = calls.Text($"/dev/{name}");
            calls.Do($"create /dev/{name}", SystemCall.MakeNode, Here, path, characterDeviceForAll, major << 8 | minor);
            calls.Do($"chmod /dev/{name}", SystemCall.ChangeMode, Here, path, forAll);
        }

        foreach (var (name, target) in (ReadOnlySpan<(string, string)>)
            [("fd", "/proc/self/fd"), ("stdin", "/proc/self/fd/0"), ("stdout", "/proc/self/fd/1"),
                ("stderr", "/proc/self/fd/2"), ("ptmx", "pts/ptmx")])
        {
            calls.Do($"create /dev/{name}", SystemCall.MakeLink, calls.Text(target), Here, calls.Text($"/dev/{name}"));
        }
    }

    private static void MountDeviceFolders(CallList calls)
    {
        MakeFolder(calls, "/dev/pts");
        Mount(calls, "devpts", "/dev/pts", "devpts", NoSetUser | NoExecute,
            "newinstance,ptmxmode=0666,mode=0620" + (UserNamespace.IsRootless ? "" : ",gid=5"));
        MakeFolder(calls, "/dev/mqueue");
        TryMount(calls, "mqueue", "/dev/mqueue", "mqueue", NoSetUser | NoDevices | NoExecute);
    }

    // Forbid symlinks: a running container could replace a subPath with one after the agent has checked it.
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
            // An empty file suffices as a mount point. O_NONBLOCK, because the image may have a FIFO there.
            const int mode = 0x1a4;
            var file = calls.Try(SystemCall.Open, Here, calls.Text(volume.Target),
                FileCalls.Create | FileCalls.NonBlocking | Native.OpenWriteOnly | Native.OpenCloseOnExec, mode);
            file.AfterError = calls.Next + 1;
            file.ResultTo = (calls.Next, 0);
            calls.Try(SystemCall.Close, 0);
        }

        Attach(calls, descriptor, volume.Target);
        var readOnly = Bind | Remount | ReadOnly | (volume.IsReadOnly ? MountTable.RestrictionsOf(volume.Source) : 0);
        if (!isFolder)
        {
            // A symlink cannot lead through a file, so the path still resolves to the same location.
            if (volume.IsReadOnly) Mount(calls, "", volume.Target, null, readOnly);
            return;
        }

        // Use the descriptor: if the path contains symlinks, it may resolve differently after the mount.
        calls.Do($"chdir to {volume.Target}", SystemCall.ChangeToOpenFolder, descriptor);
        if (volume.Propagation == MountPropagation.None) Mount(calls, "", ".", null, Recursive | Private);
        if (volume.IsReadOnly) Mount(calls, "", ".", null, readOnly);
        ChangeFolder(calls, "/");
    }

    /// <summary>Masks the host-specific paths in <c>/proc</c> and <c>/sys</c>, or makes them read-only.</summary>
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
}
