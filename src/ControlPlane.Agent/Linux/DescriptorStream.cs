using System.Net.Sockets;
using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Linux;

/// <summary>Asynchronous I/O on a pipe or a PTY master, without blocking a thread.</summary>
/// <remarks>Wraps the descriptor in a socket, since .NET sockets can poll any descriptor that epoll supports.</remarks>
internal sealed class DescriptorStream : IDisposable
{
    private readonly Socket _socket;

    /// <param name="descriptor">The stream takes ownership of it.</param>
    public DescriptorStream(int descriptor) => _socket = new(new SafeSocketHandle(descriptor, ownsHandle: true));

    /// <exception cref="ObjectDisposedException">The stream is closed.</exception>
    public SafeHandle Handle => _socket.SafeHandle;

    /// <summary>Whether a read would not wait, because there is data or the other end is closed.</summary>
    /// <exception cref="ObjectDisposedException">The stream is closed.</exception>
    public bool IsReadable => _socket.Poll(TimeSpan.Zero, SelectMode.SelectRead);

    /// <summary>Returns the number of bytes read, or 0 if the other end is closed.</summary>
    public async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        if (await TryReadAsync(buffer, cancellationToken) is { } count) return count;

        // A PTY master returns EIO once the last process on the other side has exited. Linux looks for data first, and
        // so misses what that process writes during the read. A read that starts after the exit sees all of it.
        return await TryReadAsync(buffer, cancellationToken) ?? 0;
    }

    /// <returns>False if the other end is closed.</returns>
    public async ValueTask<bool> WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken)
    {
        try
        {
            while (!bytes.IsEmpty) bytes = bytes[await _socket.SendAsync(bytes, cancellationToken)..];
            return true;
        }
        catch (Exception exception) when (exception is SocketException or ObjectDisposedException)
        {
            return false;
        }
    }

    public void Dispose() => _socket.Dispose();

    /// <summary>Creates a close-on-exec pipe.</summary>
    /// <exception cref="IOException">The agent has too many open files.</exception>
    public static unsafe (int Reader, int Writer) Pipe()
    {
        var ends = stackalloc int[2];
        return Native.Pipe(ends, Native.OpenCloseOnExec) == 0 ? (ends[0], ends[1])
            : throw new IOException($"create a pipe: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    /// <returns>Null if the read fails.</returns>
    private async ValueTask<int?> TryReadAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        try
        {
            return await _socket.ReceiveAsync(buffer, cancellationToken);
        }
        catch (Exception exception) when (exception is SocketException or ObjectDisposedException)
        {
            return null;
        }
    }
}
