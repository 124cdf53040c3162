using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace ControlPlane.Harness;

/// <summary>Makes a socket drop every packet unacknowledged, as a host without power does. Linux only.</summary>
public static class SilentHost
{
    private const int SocketLevel = 1, AttachFilter = 26, DetachFilter = 27;

    public static void Silence(Socket socket)
    {
        // The BPF program "return 0", and the sock_fprog that points to it.
        const long dropAll = 0x06;
        var program = Marshal.AllocHGlobal(sizeof(long));
        try
        {
            Marshal.WriteInt64(program, dropAll);
            socket.SetRawSocketOption(SocketLevel, AttachFilter, MemoryMarshal.AsBytes<long>([1, program]));
        }
        finally
        {
            Marshal.FreeHGlobal(program);
        }
    }

    public static void Restore(Socket socket) => socket.SetRawSocketOption(SocketLevel, DetachFilter, new byte[4]);
}
