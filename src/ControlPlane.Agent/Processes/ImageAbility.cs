using System.Runtime.InteropServices;
using ControlPlane.Agent.Containers;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networks;

namespace ControlPlane.Agent.Processes;

/// <summary>Tries out whether this agent can run images at all.</summary>
internal static class ImageAbility
{
    private const int ErrNotPermitted = 1, ErrNoSuchDevice = 19, ErrNoSuchCall = 38;

    /// <summary>A sentence that says what is missing. Null: nothing.</summary>
    /// <remarks>Only refusals that last count: a moment without memory must not send pods to the machine.</remarks>
    public static string? Missing() => Native.EffectiveUserId() != 0
        ? "This agent cannot run images: it was started without root. Start it with sudo."
        : StartProgram.Missing ?? NetworkThread.Run(TryMounts);

    // The thread gets mounts of its own, which end with it.
    private static string? TryMounts()
    {
        const int ownMounts = 0x20000;
        const long recursiveSlave = 0x4000 | 0x80000;
        if (Native.Unshare(ownMounts) != 0 || Native.Mount("", "/", null, recursiveSlave, null) != 0)
        {
            return Marshal.GetLastPInvokeError() is ErrNotPermitted or Native.ErrAccess or ErrNoSuchCall
                ? "This agent cannot run images: it may not mount, as in a container that is not privileged. Start it "
                    + "on the machine itself, or in a privileged container."
                : null;
        }

        // A mount without layers always fails, but first the kernel loads the module, if it has one.
        var isAbsent = !File.ReadAllText("/proc/filesystems").Contains("\toverlay\n", StringComparison.Ordinal)
            && Native.Mount("overlay", "/", "overlay", 0, null) != 0
            && Marshal.GetLastPInvokeError() == ErrNoSuchDevice;
        return isAbsent ? "This agent cannot run images: the kernel has no overlayfs. Install that module." : null;
    }
}
