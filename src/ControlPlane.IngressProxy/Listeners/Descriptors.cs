using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace ControlPlane.IngressProxy.Listeners;

/// <summary>The system calls that move a socket between processes, on 64-bit Linux.</summary>
internal static unsafe partial class Descriptors
{
    private const int SocketLevel = 1, Rights = 1, PeerCredentials = 17;
    private const int DontWait = 0x40, NoSignal = 0x4000, CloseOnExec = 0x40000000;

    // CMSG_LEN(sizeof(int)).
    private const int RightsLength = 20;

    /// <summary>Returns whether the peer of a Unix socket runs as this process's user.</summary>
    public static bool IsSameUser(Socket channel)
    {
        Span<uint> pidUidGid = stackalloc uint[3];
        channel.GetRawSocketOption(SocketLevel, PeerCredentials, MemoryMarshal.AsBytes(pidUidGid));
        return pidUidGid[1] == GetUserId();
    }

    /// <summary>Sends a copy of a socket over a Unix socket. If that fails, the peer receives none.</summary>
    public static void Send(Socket channel, Socket payload)
    {
        var rights = new RightsMessage(RightsLength, SocketLevel, Rights, (int)payload.Handle);
        Transfer(channel, ref rights, isSend: true);
    }

    /// <summary>Returns the socket that is waiting on a Unix socket, or null. Does not block.</summary>
    public static Socket? Receive(Socket channel)
    {
        RightsMessage rights = default;
        return Transfer(channel, ref rights, isSend: false) > 0 && rights is (RightsLength, SocketLevel, Rights, _)
            ? new(new SafeSocketHandle(rights.Descriptor, ownsHandle: true)) : null;
    }

    private static nint Transfer(Socket channel, ref RightsMessage rights, bool isSend)
    {
        // A descriptor travels with at least one byte of data.
        byte data = 0;
        var vector = stackalloc nint[] { (nint)(&data), 1 };
        fixed (RightsMessage* control = &rights)
        {
            // struct msghdr: name, name length, vectors, their count, control, its length, flags.
            var message = stackalloc nint[] { 0, 0, (nint)vector, 1, (nint)control, sizeof(RightsMessage), 0 };
            return isSend ? SendMessage((int)channel.Handle, message, DontWait | NoSignal)
                : ReceiveMessage((int)channel.Handle, message, DontWait | CloseOnExec);
        }
    }

    [LibraryImport("libc", EntryPoint = "sendmsg")]
    private static partial nint SendMessage(int socket, nint* message, int flags);

    [LibraryImport("libc", EntryPoint = "recvmsg")]
    private static partial nint ReceiveMessage(int socket, nint* message, int flags);

    [LibraryImport("libc", EntryPoint = "geteuid")]
    private static partial uint GetUserId();

    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct RightsMessage(long Length, int Level, int Type, int Descriptor);
}
