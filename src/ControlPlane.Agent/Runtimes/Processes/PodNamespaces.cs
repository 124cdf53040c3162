using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>
/// A pod's shared memory and namespaces, except the network. They outlive containers and the agent.
/// <code>
/// ipc         the IPC namespace, as a bind mount
/// shm/        the tmpfs for /dev/shm, mounted last
/// pause.run   the PID of the pause process
/// </code>
/// </summary>
internal sealed class PodNamespaces(string directory)
{
    /// <summary>Docker and containerd 2 set these, and images that run as non-root rely on them.</summary>
    private static readonly Sysctl[] DefaultSysctls =
        [new("net.ipv4.ip_unprivileged_port_start", "0"), new("net.ipv4.ping_group_range", "0 2147483647")];

    public string Ipc => Path.Combine(directory, "ipc");

    public string SharedMemory => Path.Combine(directory, "shm");

    private string PauseStem => Path.Combine(directory, "pause");

    /// <summary>
    /// Returns the safe sysctls that the pod requests, then the defaults. Omits those that would affect a host
    /// namespace.
    /// </summary>
    public static IEnumerable<Sysctl> SysctlsOf(Pod pod, bool hasOwnNetwork) =>
        (pod.Spec.SecurityContext?.Sysctls ?? []).Concat(DefaultSysctls).DistinctBy(sysctl => sysctl.DottedName)
            .Where(sysctl => sysctl.IsSafe && (sysctl.IsOfNetwork ? hasOwnNetwork : pod.Spec.HostIPC != true));

    /// <summary>Creates the IPC namespace and <c>/dev/shm</c> and sets the sysctls. Idempotent.</summary>
    /// <param name="network">Null for the host's network.</param>
    /// <exception cref="IOException">A system call failed or a sysctl value was rejected.</exception>
    public void Ensure(Pod pod, PodNetwork? network)
    {
        const long noSuidNoDevNoExec = 2 | 4 | 8, bind = 4096;
        if (MountTable.IsMountPoint(SharedMemory)) return;
        Directory.CreateDirectory(SharedMemory);
        _ = Native.Unmount(Ipc, Native.UnmountDetach);
        File.WriteAllBytes(Ipc, []);

        // /proc/sys shows the namespaces of the calling thread.
        NetworkThread.Run(() =>
        {
            Require("create an IPC namespace", Native.Unshare(CommonSyscalls.CloneNewIpc));
            if (network is not null)
            {
                var file = FileSyscalls.Open(network.File, Native.OpenReadOnly);
                var entered = NetworkSyscalls.EnterNetwork(file);
                _ = Native.Close(file);
                if (entered < 0) throw new IOException($"join the pod's network: {FileSyscalls.ErrorMessage(entered)}");
            }

            foreach (var sysctl in SysctlsOf(pod, hasOwnNetwork: network is not null)) Set(sysctl);
            Require("bind-mount the IPC namespace", Native.Mount("/proc/thread-self/ns/ipc", Ipc, null, bind, null));
            return true;
        });
        Require("mount /dev/shm",
            Native.Mount("shm", SharedMemory, "tmpfs", noSuidNoDevNoExec, "mode=1777,size=65536k"));
    }

    /// <summary>Returns the PID of the pause process, starting it if necessary.</summary>
    public int EnsurePause(PodNetwork? network)
    {
        if (FindPause() is { } running) return running;
        Directory.CreateDirectory(PauseStem);
        PauseProcess.Start(PauseStem, network?.File);
        return FindPause() ?? throw new IOException("the pod's pause process has exited");
    }

    /// <summary>Kills the pause process and releases the namespaces and shared memory, if they exist.</summary>
    public void Remove()
    {
        if (!Directory.Exists(directory)) return;
        if (FindPause() is { } pause) _ = Native.Kill(pause, Native.SigKill);
        _ = Native.Unmount(SharedMemory, Native.UnmountDetach);
        _ = Native.Unmount(Ipc, Native.UnmountDetach);
    }

    private int? FindPause() =>
        ContainerRun.ReadPid(PauseStem) is { } pid && Shim.BelongsTo(pid, PauseStem) ? pid : null;

    private static void Set(Sysctl sysctl)
    {
        try
        {
            File.WriteAllText($"/proc/sys/{sysctl.DottedName.Replace('.', '/')}", sysctl.Value);
        }
        catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
        {
            // An agent in a container may have a read-only /proc/sys. Ignore that for defaults, which the pod did not
            // request.
            if (DefaultSysctls.Any(other => ReferenceEquals(other, sysctl))) return;
            throw new IOException($"securityContext.sysctls: the kernel rejects {sysctl.Name}=\"{sysctl.Value}\"; "
                + $"correct or remove it: {rejected.Message}", rejected);
        }
    }

    private static void Require(string purpose, int result)
    {
        if (result != 0) throw new IOException($"{purpose}: {Marshal.GetLastPInvokeErrorMessage()}");
    }
}
