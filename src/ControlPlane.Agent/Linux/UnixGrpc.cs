using System.Net.Sockets;
using ControlPlane.Client.Http;
using Grpc.Net.Client;

namespace ControlPlane.Agent.Linux;

/// <summary>gRPC over Unix sockets, for containerd and for node plug-ins.</summary>
internal static class UnixGrpc
{
    /// <summary>Returns a channel that connects at its first call, and again after the server has restarted.</summary>
    public static GrpcChannel Open(string socket) => GrpcChannel.ForAddress("http://localhost", new()
    {
        HttpHandler = HttpHandlers.Create(ClientTls.TrustingSystemRoots(), ProxyPolicy.Direct,
            handler => handler.ConnectCallback = (_, cancellationToken) => ConnectAsync(socket, cancellationToken)),
        DisposeHttpClient = true,
    });

    private static async ValueTask<Stream> ConnectAsync(string path, CancellationToken cancellationToken)
    {
        // Connect through a descriptor: a socket address has 108 bytes, which a path in a data directory can exceed.
        var file = FileSyscalls.Open(path, FileSyscalls.PathOnly);
        if (file < 0) throw new IOException($"open {path}: {FileSyscalls.ErrorMessage(file)}");
        Socket? socket = null;
        try
        {
            socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            await socket.ConnectAsync(new UnixDomainSocketEndPoint($"/proc/self/fd/{file}"), cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket?.Dispose();
            throw;
        }
        finally
        {
            _ = Native.Close(file);
        }
    }
}
