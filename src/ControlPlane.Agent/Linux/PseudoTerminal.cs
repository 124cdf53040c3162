using System.Globalization;
using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Linux;

/// <summary>Creates and resizes PTYs. The agent holds the master side and the child process the slave side.</summary>
internal static unsafe partial class PseudoTerminal
{
    private const int ReadAndWrite = 2;
    private const int NoControllingTerminal = 0x100;

    // These ioctl numbers are the same on x86-64 and arm64.
    private const nuint Unlock = 0x40045431, GetNumber = 0x80045430, OpenPeer = 0x5441, SetSize = 0x5414;

    /// <summary>Opens a PTY.</summary>
    /// <param name="root">
    /// The root whose <c>/dev/pts</c> to use: <c>/</c> or a container's root. Symlinks cannot escape it.
    /// </param>
    /// <returns>
    /// The master and slave descriptors, which the caller closes, and the slave's path within the root.
    /// </returns>
    /// <exception cref="IOException">The root does not exist, or no PTY is available.</exception>
    public static (int Person, int Program, string Name) Open(string root)
    {
        var directory = Checked(FileSyscalls.Open(root, FileSyscalls.PathOnly), $"open {root}");
        var master = FileSyscalls.OpenInRoot(directory, "dev/pts/ptmx", ReadAndWrite | NoControllingTerminal);
        if (master < 0) master = FileSyscalls.OpenInRoot(directory, "dev/ptmx", ReadAndWrite | NoControllingTerminal);
        _ = Native.Close(directory);
        _ = Checked(master, "open a terminal");
        var number = 0;
        if (Control(master, Unlock, &number) != 0 || Control(master, GetNumber, &number) != 0)
        {
            var why = Marshal.GetLastPInvokeErrorMessage();
            _ = Native.Close(master);
            throw new IOException($"open a terminal: {why}");
        }

        var slave = Control(master, OpenPeer, (void*)(ReadAndWrite | NoControllingTerminal | Native.OpenCloseOnExec));
        if (slave >= 0) return (master, slave, string.Create(CultureInfo.InvariantCulture, $"/dev/pts/{number}"));
        var reason = Marshal.GetLastPInvokeErrorMessage();
        _ = Native.Close(master);
        throw new IOException($"open a terminal: {reason}");
    }

    /// <summary>Sets the window size, which sends SIGWINCH to the foreground processes.</summary>
    public static void Resize(DescriptorStream master, int columns, int rows)
    {
        var size = stackalloc ushort[4];
        size[0] = (ushort)Math.Clamp(rows, 0, ushort.MaxValue);
        size[1] = (ushort)Math.Clamp(columns, 0, ushort.MaxValue);
        _ = Control(master.Handle, SetSize, size);
    }

    private static int Checked(int result, string what) =>
        result >= 0 ? result : throw new IOException($"{what}: {FileSyscalls.ErrorMessage(result)}");

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(int descriptor, nuint request, void* argument);

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(SafeHandle descriptor, nuint request, void* argument);
}
