using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Linux;

/// <summary>Folders whose files lie in memory (tmpfs).</summary>
internal static class MemoryFolders
{
    /// <summary>Moves an empty folder into memory. One that is there already keeps its files.</summary>
    /// <param name="sizeMaxBytes">Null: half of the machine's memory.</param>
    /// <exception cref="IOException">The agent may not mount.</exception>
    public static void Make(string folder, long? sizeMaxBytes)
    {
        const long noSetUserOrDevices = 2 | 4, remount = 32;
        var options = sizeMaxBytes is null ? "" : $"size={sizeMaxBytes}";
        if (Native.Mount("tmpfs", folder, "tmpfs", noSetUserOrDevices | remount, options) == 0
            || Native.Mount("tmpfs", folder, "tmpfs", noSetUserOrDevices, options) == 0) return;
        throw new IOException($"keep {Path.GetFileName(folder)} in memory, which needs an agent that runs as "
            + $"root: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    /// <summary>Gives the memory back. Nothing happens to another folder.</summary>
    public static void Drop(string folder) => _ = Native.Unmount(folder, Native.UnmountDetach);
}
