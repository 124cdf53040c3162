using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Runtimes.Containers;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>Detects whether this agent can run containers.</summary>
internal static class ContainerSupport
{
    private const int ErrNotPermitted = 1, ErrNoSuchDevice = 19, ErrNotImplemented = 38;

    /// <summary>Returns a sentence explaining what is missing, or null if containers are supported.</summary>
    /// <remarks>
    /// Only permanent failures count: a transient lack of memory must not make every later pod fail.
    /// </remarks>
    public static string? UnsupportedReason() => Native.EffectiveUserId() != 0
        ? "This agent cannot run images: it was started without root. Start it with sudo."
        : SyscallInterpreter.UnsupportedReason ?? NetworkThread.Run(TryMounts);

    // Runs in a temporary mount namespace, which is destroyed with the thread.
    private static string? TryMounts()
    {
        const int cloneNewNs = 0x20000;
        const long recursiveSlave = 0x4000 | 0x80000;
        if (Native.Unshare(cloneNewNs) != 0 || Native.Mount("", "/", null, recursiveSlave, null) != 0)
        {
            return Marshal.GetLastPInvokeError() is ErrNotPermitted or Native.ErrAccess or ErrNotImplemented
                ? "This agent cannot run images: it is not permitted to mount, as in an unprivileged container. "
                + "Start it directly on the host, or in a privileged container."
                : null;
        }

        // A mount without layers always fails, but it makes the kernel load the module first, if available.
        var isAbsent = !File.ReadAllText("/proc/filesystems").Contains("\toverlay\n", StringComparison.Ordinal)
            && Native.Mount("overlay", "/", "overlay", 0, null) != 0
            && Marshal.GetLastPInvokeError() == ErrNoSuchDevice;
        return isAbsent ? "This agent cannot run images: the kernel has no overlayfs. Install that module." : null;
    }
}
