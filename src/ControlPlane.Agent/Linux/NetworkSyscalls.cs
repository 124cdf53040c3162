using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Linux;

/// <summary>System calls for network namespaces and netlink sockets.</summary>
internal static unsafe partial class NetworkSyscalls
{
    public const int CloneNewNet = 0x40000000;

    private const long BindMount = 4096;

    /// <summary>
    /// Moves the calling thread into a new network namespace. The thread must exit afterward, so that .NET runs no
    /// other work on it.
    /// </summary>
    /// <returns>0 or a negative errno, like the other methods of this class.</returns>
    public static int UnshareNetwork() => Result(Native.Unshare(CloneNewNet));

    /// <summary>Moves the calling thread into an existing network namespace. The thread must exit afterward.</summary>
    public static int EnterNetwork(int descriptor) => Result(EnterNamespace(descriptor, CloneNewNet));

    /// <summary>
    /// Returns whether a descriptor refers to a network namespace rather than the empty file under its bind mount.
    /// </summary>
    public static bool IsNetworkNamespace(int descriptor)
    {
        const ulong kindOfNamespace = 0xb703;
        return Control(descriptor, kindOfNamespace) == CloneNewNet;
    }

    /// <summary>
    /// Bind-mounts the calling thread's network namespace on a file, which keeps it alive without any process.
    /// </summary>
    public static int PinNetwork(string file) =>
        Result(Native.Mount("/proc/thread-self/ns/net", file, null, BindMount, null));

    /// <summary>Undoes <see cref="PinNetwork"/>. The namespace is destroyed when its last process exits.</summary>
    public static int UnpinNetwork(string file) => Result(Native.Unmount(file, Native.UnmountDetach));

    public static int OpenNetlink(int protocol)
    {
        const int netlink = 16, rawCloseOnExec = 3 | Native.OpenCloseOnExec;
        return Result(OpenSocket(netlink, rawCloseOnExec, protocol));
    }

    /// <summary>Sets the send and receive buffer sizes. Root can exceed the system limit.</summary>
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

    /// <summary>Returns the index of a link in the calling thread's network namespace, or 0.</summary>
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
