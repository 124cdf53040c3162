using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Linux;

/// <summary>Calls for network namespaces, and for the sockets by which the kernel is told of links, routes and
/// rules.</summary>
internal static unsafe partial class NetworkCalls
{
    public const int NewNetwork = 0x40000000;

    private const long BindMount = 4096;

    /// <summary>Gives the calling thread a new and empty network. The thread must end afterwards: .NET would give its
    /// other threads' work to it.</summary>
    /// <returns>0, or minus the number of the error, as all calls here.</returns>
    public static int LeaveNetwork() => Result(Native.Unshare(NewNetwork));

    /// <summary>Moves the calling thread into another network; it must end afterwards.</summary>
    public static int EnterNetwork(int descriptor) => Result(EnterNamespace(descriptor, NewNetwork));

    /// <summary>Whether an open file is a network, and not the empty file that a mount had covered.</summary>
    public static bool IsNetwork(int descriptor)
    {
        const ulong kindOfNamespace = 0xb703;
        return Control(descriptor, kindOfNamespace) == NewNetwork;
    }

    /// <summary>Lets a file stand for the calling thread's network, which then lives without any process.</summary>
    public static int KeepNetwork(string file) =>
        Result(Native.Mount("/proc/thread-self/ns/net", file, null, BindMount, null));

    /// <summary>Takes back <see cref="KeepNetwork"/>. The network ends with its last process.</summary>
    public static int DropNetwork(string file) => Result(Native.Unmount(file, Native.UnmountDetach));

    public static int OpenNetlink(int protocol)
    {
        const int netlink = 16, rawCloseOnExec = 3 | Native.OpenCloseOnExec;
        return Result(OpenSocket(netlink, rawCloseOnExec, protocol));
    }

    /// <summary>Makes room for that many bytes on their way, in both directions. Root may exceed the machine's limit.
    /// </summary>
    public static void SetBuffers(int socket, int sizeBytes)
    {
        const int socketLevel = 1, sendForced = 32, receiveForced = 33;
        _ = SetOption(socket, socketLevel, sendForced, &sizeBytes, sizeof(int));
        _ = SetOption(socket, socketLevel, receiveForced, &sizeBytes, sizeof(int));
    }

    public static int Send(int socket, ReadOnlySpan<byte> bytes)
    {
        fixed (byte* start = bytes) return Result((int)SendBytes(socket, start, (nuint)bytes.Length, 0));
    }

    public static int Receive(int socket, Span<byte> buffer)
    {
        fixed (byte* start = buffer) return Result((int)ReceiveBytes(socket, start, (nuint)buffer.Length, 0));
    }

    /// <summary>The number of a link in the calling thread's network, or 0.</summary>
    [LibraryImport("libc", EntryPoint = "if_nametoindex", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int FindLink(string name);

    private static int Result(int result) => result < 0 ? -Marshal.GetLastPInvokeError() : result;

    [LibraryImport("libc", EntryPoint = "setns", SetLastError = true)]
    private static partial int EnterNamespace(int descriptor, int kind);

    [LibraryImport("libc", EntryPoint = "ioctl")]
    private static partial int Control(int descriptor, ulong request);

    [LibraryImport("libc", EntryPoint = "socket", SetLastError = true)]
    private static partial int OpenSocket(int family, int type, int protocol);

    [LibraryImport("libc", EntryPoint = "setsockopt", SetLastError = true)]
    private static partial int SetOption(int socket, int level, int name, void* value, int length);

    [LibraryImport("libc", EntryPoint = "send", SetLastError = true)]
    private static partial nint SendBytes(int socket, byte* bytes, nuint count, int flags);

    [LibraryImport("libc", EntryPoint = "recv", SetLastError = true)]
    private static partial nint ReceiveBytes(int socket, byte* buffer, nuint count, int flags);
}
