using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Linux;

/// <summary>Mounts and unmounts tmpfs directories.</summary>
internal static class Tmpfs
{
    /// <summary>Mounts a tmpfs on an empty directory. An existing tmpfs is remounted and keeps its files.</summary>
    /// <param name="sizeMaxBytes">The size limit, or null for half of the host's memory.</param>
    /// <exception cref="IOException">The agent is not permitted to mount.</exception>
    public static void Mount(string directory, long? sizeMaxBytes)
    {
        const long noSuidNoDev = 2 | 4, remount = 32;
        var options = sizeMaxBytes is null ? "" : $"size={sizeMaxBytes}";
        if (Native.Mount("tmpfs", directory, "tmpfs", noSuidNoDev | remount, options) == 0
            || Native.Mount("tmpfs", directory, "tmpfs", noSuidNoDev, options) == 0) return;
        throw new IOException($"mount a tmpfs for {Path.GetFileName(directory)} (the agent must run as "
            + $"root): {Marshal.GetLastPInvokeErrorMessage()}");
    }

    /// <summary>Unmounts the tmpfs. Does nothing if the directory is not a mount point.</summary>
    public static void Unmount(string directory) => _ = Native.Unmount(directory, Native.UnmountDetach);
}
