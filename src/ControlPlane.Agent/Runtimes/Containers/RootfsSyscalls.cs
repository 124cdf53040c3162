using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Linux;
using static ControlPlane.Agent.Runtimes.Containers.CommonSyscalls;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>Adds the system calls that assemble a container's root file system and pivot into it.</summary>
internal static class RootfsSyscalls
{
    private static readonly (string Name, int Major, int Minor)[] Devices =
        [("null", 1, 3), ("zero", 1, 5), ("full", 1, 7), ("random", 1, 8), ("urandom", 1, 9), ("tty", 5, 0)];

    public static void EnterRoot(SyscallScript calls, ContainerStartInfo start)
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
        CloneVolumes(calls, mounts, isBidirectional: true);
        Mount(calls, "", "/", null, Recursive | Slave);
        ChangeDirectory(calls, start.LayerRoot);
        if (start.WritesInMemory)
        {
            Mount(calls, "tmpfs", start.Writable, "tmpfs", NoDevices);
            foreach (var name in ContainerStartInfo.WritableDirectories)
            {
                MakeDirectory(calls, $"{start.Writable}/{name}");
            }
        }

        var isPrivileged = start.Security.IsPrivileged;
        var hasHostDevices = isPrivileged && !isRootless;
        if (hasHostDevices)
        {
            Open(calls, "/dev", PathOnly);
            CloneMounts(calls, HostDevices);
        }

        MountOverlay(calls, start, root);
        CloneVolumes(calls, mounts, isBidirectional: false);
        CreateProcMount(calls);
        var oldRoot = Open(calls, "/", PathOnly);
        ChangeDirectory(calls, root);
        calls.Require("pivot_root into the image", SystemCall.PivotRoot, calls.CString("."), calls.CString("."));

        // In a user namespace, the kernel allows mounting sysfs only while the old one is still visible.
        MakeDirectoryNoFollow(calls, "/sys");
        if (!isRootless) MountSys(calls, NoSuid | NoDevices | NoExecute | (isPrivileged ? 0 : ReadOnly));

        // "/.." leads to the old root until it is unmounted, so no symlink in the image may be followed before this.
        oldRoot.ResultTo = (calls.Next, 0);
        calls.Require("chdir to the old root", SystemCall.Fchdir, 0);
        UnmountOldRoot(calls);

        // A separate bind mount stays writable when the root becomes read-only, and shows the image's files without
        // copying them.
        foreach (var path in start.ImageVolumes)
        {
            MakeDirectory(calls, path);
            if (start.IsRootReadOnly) Mount(calls, path, path, null, Bind | Recursive);
        }

        MakeDirectoryNoFollow(calls, "/dev");
        if (hasHostDevices) Attach(calls, HostDevices, "/dev");
        else MakeDevices(calls);
        MountDeviceDirectories(calls);
        for (var i = 0; i < mounts.Count; i++) MountVolume(calls, mounts[i], FirstVolume + i);

        // Mount /proc after the volumes: a symlink at a mount point could otherwise reach the host's files through
        // /proc/self/fd.
        MakeDirectoryNoFollow(calls, "/proc");
        Attach(calls, ProcMount, "/proc");
        if (!isPrivileged) MaskHostPaths(calls);
    }

    private static void MountOverlay(SyscallScript calls, ContainerStartInfo start, string root)
    {
        // Relative layer names let the options for 200 layers fit in one page. nodev, because an image could contain a
        // device node for the host's disk.
        var writable = start.Writable.Replace("\\", "\\\\").Replace(",", "\\,");
        Mount(calls, "overlay", root, "overlay", NoDevices,
            $"lowerdir={string.Join(':', start.Layers.Reverse())},upperdir={writable}/upper,workdir={writable}/work"
                + (LayerPrivileges.IsRootless ? ",userxattr" : ""));
    }

    /// <summary>Detaches the old root, which must be the working directory, and changes to the new one.</summary>
    private static void UnmountOldRoot(SyscallScript calls)
    {
        calls.Require("make old root rslave", SystemCall.Mount, calls.CString(""),
            calls.CString("."), 0, Recursive | Slave, 0);
        const int detach = 2;
        calls.Require("unmount the old root", SystemCall.Unmount, calls.CString("."), detach);
        ChangeDirectory(calls, "/");
    }

    /// <summary>Mounts sysfs and the container's cgroups, where runtimes such as the JVM read their limits.</summary>
    private static void MountSys(SyscallScript calls, long flags)
    {
        const string cgroups = ControlGroup.HostRoot;
        Mount(calls, "sysfs", "/sys", "sysfs", flags);
        if (ControlGroup.V1Hierarchies.Count == 0)
        {
            TryMount(calls, "cgroup2", cgroups, "cgroup2", flags);
            return;
        }

        Mount(calls, "tmpfs", cgroups, "tmpfs", flags & ~ReadOnly, "mode=755");
        foreach (var names in ControlGroup.V1Hierarchies)
        {
            MakeDirectory(calls, $"{cgroups}/{names}");
            Mount(calls, "cgroup", $"{cgroups}/{names}", "cgroup", flags, names).AfterError = null;
            foreach (var name in names.Split(',').Where(name => name != names))
            {
                calls.Try(SystemCall.SymlinkAt, calls.CString(names), AtFdCwd, calls.CString($"{cgroups}/{name}"));
            }
        }

        Mount(calls, "", cgroups, null, Bind | Remount | flags);
    }

    private static void CloneVolumes(SyscallScript calls, IReadOnlyList<BindMount> mounts, bool isBidirectional)
    {
        foreach (var (index, mount) in mounts.Index())
        {
            if (mount.Propagation == MountPropagation.Bidirectional != isBidirectional) continue;
            OpenVolume(calls, mount);
            CloneMounts(calls, FirstVolume + index);
        }
    }

    /// <summary>
    /// Clones the mount tree at the path that the previous step opened, and stores it in the given descriptor.
    /// </summary>
    private static void CloneMounts(SyscallScript calls, int descriptor)
    {
        const int copy = 1, emptyPath = 0x1000, recursive = 0x8000;
        var step = calls.Require("clone the mounts of a volume", SystemCall.OpenTree, 0, calls.CString(""),
            copy | emptyPath | recursive | Native.OpenCloseOnExec);
        MoveResultTo(calls, step, descriptor);
    }

    /// <summary>Creates a detached procfs mount for the container's PID namespace.</summary>
    private static void CreateProcMount(SyscallScript calls)
    {
        const string purpose = "create procfs";
        const int closeOnExec = 1, setString = 1, create = 6;
        var proc = calls.CString("proc");
        MoveResultTo(calls, calls.Require(purpose, SystemCall.FsOpen, proc, closeOnExec), ProcMount);
        calls.Require(purpose, SystemCall.FsConfig, ProcMount, setString, calls.CString("source"), proc, 0);
        calls.Require(purpose, SystemCall.FsConfig, ProcMount, create, 0, 0, 0);
        var step = calls.Require(
            purpose, SystemCall.FsMount, ProcMount, closeOnExec, NoSuid | NoDevices | NoExecute);
        MoveResultTo(calls, step, ProcMount);
    }

    /// <summary>Moves the descriptor that the previous step returns to a fixed number.</summary>
    private static void MoveResultTo(SyscallScript calls, SyscallScript.Step last, int descriptor)
    {
        last.ResultTo = (calls.Next, 0);
        calls.Require("duplicate a mount descriptor", SystemCall.Dup3, 0, descriptor, Native.OpenCloseOnExec);
        CloseOthers(calls, ProcMount - 1);
    }

    private static void Attach(SyscallScript calls, int descriptor, string target)
    {
        const int emptySource = 4, followLinks = 0x10;
        calls.Require($"mount on {target}", SystemCall.MoveMount, descriptor, calls.CString(""), AtFdCwd,
            calls.CString(target), emptySource | followLinks);
    }

    /// <summary>Creates a directory in the root. Fails if the image has a symlink or a file at that path.</summary>
    private static void MakeDirectoryNoFollow(SyscallScript calls, string path)
    {
        MakeDirectory(calls, path);
        calls.Require($"open {path} in the image (must be a directory, not a symlink)", SystemCall.OpenAt, AtFdCwd,
            calls.CString(path), PathOnly | FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow, 0);
    }

    private static void MakeDevices(SyscallScript calls)
    {
        Mount(calls, "tmpfs", "/dev", "tmpfs", NoSuid, "mode=755,size=65536k");
        foreach (var (name, major, minor) in UserNamespace.IsRootless ? [] : Devices)
        {
            const int characterDeviceForAll = 0x21b6, forAll = 0x1b6;
            var path = calls.CString($"/dev/{name}");
            calls.Require($"create /dev/{name}", SystemCall.MknodAt, AtFdCwd, path,
                characterDeviceForAll, major << 8 | minor);
            calls.Require($"chmod /dev/{name}", SystemCall.FchmodAt, AtFdCwd, path, forAll);
        }

        foreach (var (name, target) in (ReadOnlySpan<(string, string)>)
            [("fd", "/proc/self/fd"), ("stdin", "/proc/self/fd/0"), ("stdout", "/proc/self/fd/1"),
                ("stderr", "/proc/self/fd/2"), ("ptmx", "pts/ptmx")])
        {
            calls.Require($"create /dev/{name}", SystemCall.SymlinkAt, calls.CString(target),
                AtFdCwd, calls.CString($"/dev/{name}"));
        }
    }

    private static void MountDeviceDirectories(SyscallScript calls)
    {
        MakeDirectory(calls, "/dev/pts");
        Mount(calls, "devpts", "/dev/pts", "devpts", NoSuid | NoExecute,
            "newinstance,ptmxmode=0666,mode=0620" + (UserNamespace.IsRootless ? "" : ",gid=5"));
        MakeDirectory(calls, "/dev/mqueue");
        TryMount(calls, "mqueue", "/dev/mqueue", "mqueue", NoSuid | NoDevices | NoExecute);
    }

    // Forbid symlinks: a running container could replace a subPath with one after the agent has checked it.
    private static void OpenVolume(SyscallScript calls, BindMount mount)
    {
        Open(calls, mount.Volume ?? mount.Source, PathOnly);
        if (mount.Volume is null) return;
        const long resolveNoSymlinks = 4;
        var how = ((long[])[PathOnly, 0, resolveNoSymlinks]).SelectMany(BitConverter.GetBytes).ToArray();
        var path = Path.GetRelativePath(mount.Volume, mount.Source);
        var step = calls.Require(
            $"open subPath {path}", SystemCall.OpenAt2, 0, calls.CString(path), calls.Bytes(how), how.Length);
        step.ResultTo = (calls.Next, 0);
    }

    private static void MountVolume(SyscallScript calls, BindMount volume, int descriptor)
    {
        var isDirectory = Directory.Exists(volume.Source);
        MakeDirectory(calls, isDirectory ? volume.Target : Path.GetDirectoryName(volume.Target)!);
        if (!isDirectory)
        {
            // An empty file suffices as a mount point. O_NONBLOCK, because the image may have a FIFO there.
            const int mode = 0x1a4;
            var file = calls.Try(SystemCall.OpenAt, AtFdCwd, calls.CString(volume.Target),
                FileSyscalls.Create | FileSyscalls.NonBlocking | Native.OpenWriteOnly | Native.OpenCloseOnExec, mode);
            file.AfterError = calls.Next + 1;
            file.ResultTo = (calls.Next, 0);
            calls.Try(SystemCall.Close, 0);
        }

        Attach(calls, descriptor, volume.Target);
        var readOnly = Bind | Remount | ReadOnly | (volume.IsReadOnly ? MountTable.RestrictionsOf(volume.Source) : 0);
        if (!isDirectory)
        {
            // A symlink cannot lead through a file, so the path still resolves to the same location.
            if (volume.IsReadOnly) Mount(calls, "", volume.Target, null, readOnly);
            return;
        }

        // Use the descriptor: if the path contains symlinks, it may resolve differently after the mount.
        calls.Require($"chdir to {volume.Target}", SystemCall.Fchdir, descriptor);
        if (volume.Propagation == MountPropagation.None) Mount(calls, "", ".", null, Recursive | Private);
        if (volume.IsReadOnly) Mount(calls, "", ".", null, readOnly);
        ChangeDirectory(calls, "/");
    }

    /// <summary>Masks the host-specific paths in <c>/proc</c> and <c>/sys</c>, or makes them read-only.</summary>
    private static void MaskHostPaths(SyscallScript calls)
    {
        foreach (var path in ProtectedPaths.ReadOnly)
        {
            TryMount(calls, path, path, null, Bind | Recursive);
            TryMount(calls, "", path, null, Bind | Remount | ReadOnly | NoSuid | NoDevices | NoExecute);
        }

        foreach (var path in ProtectedPaths.MaskedFiles) TryMount(calls, "/dev/null", path, null, Bind);
        foreach (var path in ProtectedPaths.MaskedDirectories) TryMount(calls, "tmpfs", path, "tmpfs", ReadOnly);
    }
}
