using System.Net;
using System.Net.Sockets;
using ControlPlane.IngressProxy.Messages;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.IngressProxy.Listeners;

/// <summary>
/// Kestrel's transport for a listening socket that another process may also hold. Kestrel's own transport closes the
/// socket during an accept, and .NET may then disconnect it for all of its holders.
/// </summary>
internal sealed class SharedListener(Socket socket, TimeProvider time) : IConnectionListenerFactory, IConnectionListener
{
    private const int Backlog = 4096, TcpUserTimeout = 18;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(10);

    private readonly SocketConnectionContextFactory _connections = new(new SocketConnectionFactoryOptions()
    {
        // The handler never blocks, so it can run on the thread that completed the I/O.
        UnsafePreferInlineScheduling = true,
        WaitForDataBeforeAllocatingBuffer = false,
    }, NullLogger.Instance);

    private readonly CancellationTokenSource _unbound = new();
    private readonly Lock _lock = new();

    public EndPoint EndPoint { get; } = socket.LocalEndPoint!;

    /// <summary>Opens a listening socket, with the options of <see cref="PortGuard"/>'s trial.</summary>
    /// <exception cref="SocketException">The address cannot be used.</exception>
    public static Socket Listen(IPEndPoint address)
    {
        var socket = PortGuard.Bind(address, SocketType.Stream);
        try
        {
            socket.Listen(Backlog);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Calls the action with the socket unless it is being closed. Thread-safe.</summary>
    public void Share(Action<Socket> action)
    {
        lock (_lock)
        {
            if (!_unbound.IsCancellationRequested) action(socket);
        }
    }

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        // Inherited by connections. It ends one whose client has stopped reading the rest of a finished response.
        socket.SetRawSocketOption((int)SocketOptionLevel.Tcp, TcpUserTimeout,
            BitConverter.GetBytes((int)ProxyLimits.IdleTimeout.TotalMilliseconds));
        return new(this);
    }

    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
    {
        while (!_unbound.IsCancellationRequested)
        {
            Socket? accepted = null;
            try
            {
                accepted = await socket.AcceptAsync(_unbound.Token);
                accepted.NoDelay = true;
                return _connections.Create(accepted);
            }
            catch (OperationCanceledException)
            {
                break;
            }
            catch (SocketException)
            {
                // The client has reset the connection, or this process lacks descriptors.
                accepted?.Dispose();
                await Task.Delay(RetryInterval, time, CancellationToken.None);
            }
        }

        lock (_lock) socket.Dispose();
        return null;
    }

    /// <summary>Stops accepting. Connections in the backlog stay there for the socket's other holder.</summary>
    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => new(_unbound.CancelAsync());

    public ValueTask DisposeAsync()
    {
        lock (_lock) socket.Dispose();
        _connections.Dispose();
        return default;
    }
}
