using System.Globalization;
using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Linux;

/// <summary>Creates and resizes PTYs. The agent holds the master side and the child process the slave side.</summary>
internal static unsafe partial class PseudoTerminal
{
    private const int ReadAndWrite = 2;
    private const int NotMine = 0x100;

    // These ioctl numbers are the same on x86-64 and arm64.
    private const nuint Unlock = 0x40045431, NumberOf = 0x80045430, OpenOther = 0x5441, SetSize = 0x5414;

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
        var folder = Checked(FileCalls.Open(root, FileCalls.PathOnly), $"open {root}");
        var person = FileCalls.OpenInRoot(folder, "dev/pts/ptmx", ReadAndWrite | NotMine);
        if (person < 0) person = FileCalls.OpenInRoot(folder, "dev/ptmx", ReadAndWrite | NotMine);
        _ = Native.Close(folder);
        _ = Checked(person, "open a terminal");
        var number = 0;
        if (Control(person, Unlock, &number) != 0 || Control(person, NumberOf, &number) != 0)
        {
            var why = Marshal.GetLastPInvokeErrorMessage();
            _ = Native.Close(person);
            throw new IOException($"open a terminal: {why}");
        }

        var program = Control(person, OpenOther, (void*)(ReadAndWrite | NotMine | Native.OpenCloseOnExec));
        if (program >= 0) return (person, program, string.Create(CultureInfo.InvariantCulture, $"/dev/pts/{number}"));
        var reason = Marshal.GetLastPInvokeErrorMessage();
        _ = Native.Close(person);
        throw new IOException($"open a terminal: {reason}");
    }

    /// <summary>Sets the window size, which sends SIGWINCH to the foreground processes.</summary>
    public static void Resize(DescriptorStream person, int columns, int rows)
    {
        var size = stackalloc ushort[4];
        size[0] = (ushort)Math.Clamp(rows, 0, ushort.MaxValue);
        size[1] = (ushort)Math.Clamp(columns, 0, ushort.MaxValue);
        _ = Control(person.Handle, SetSize, size);
    }

    private static int Checked(int result, string what) =>
        result >= 0 ? result : throw new IOException($"{what}: {FileCalls.ErrorText(result)}");

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(int descriptor, nuint request, void* argument);

    [LibraryImport("libc", EntryPoint = "ioctl", SetLastError = true)]
    private static partial int Control(SafeHandle descriptor, nuint request, void* argument);
}
