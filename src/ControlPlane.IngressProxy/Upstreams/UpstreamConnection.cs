using System.Net;
using System.Net.Sockets;
using System.Text;
using ControlPlane.IngressProxy.Messages;

namespace ControlPlane.IngressProxy.Upstreams;

/// <summary>A buffered connection to a pod. One task may read while another sends.</summary>
internal sealed class UpstreamConnection(Socket socket) : IDisposable
{
    // Allows one retransmission of the SYN.
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);

    private byte[] _buffer = new byte[16 * 1024];
    private int _start, _end;

    /// <summary>The timestamp at which the connection last entered the pool, or null for a new one.</summary>
    public long? IdleSince { get; set; }

    public Socket Socket => socket;

    public bool HasBufferedBytes => _start < _end;

    /// <summary>Whether the pod has neither closed the connection nor sent anything that is still unread.</summary>
    public bool IsQuiet => !HasBufferedBytes && !socket.Poll(0, SelectMode.SelectRead);

    /// <exception cref="HttpRequestException">The connection could not be made.</exception>
    public static async Task<Socket> ConnectAsync(IPEndPoint target, CancellationToken cancellationToken)
    {
        Socket? socket = null;
        try
        {
            socket = new(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };

            // Ends the requests that a host had acknowledged before it died.
            TcpKeepAlive.Enable(socket, idleSeconds: 10, probeSeconds: 4);
            await socket.ConnectAsync(target).WaitAsync(ConnectTimeout, cancellationToken);
            return socket;
        }
        catch (Exception error)
        {
            socket?.Dispose();
            if (error is not (SocketException or TimeoutException)) throw;
            throw new HttpRequestException(HttpRequestError.ConnectionError, error.Message, error);
        }
    }

    /// <returns>False if the pod has closed the connection. What it sent before can still be read.</returns>
    public async ValueTask<bool> TrySendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken)
    {
        try
        {
            while (!bytes.IsEmpty) bytes = bytes[await socket.SendAsync(bytes, cancellationToken)..];
            return true;
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            return false;
        }
    }

    /// <summary>Sends a FIN.</summary>
    public void CloseOutput()
    {
        try
        {
            socket.Shutdown(SocketShutdown.Send);
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // Already reset, which the reader reports.
        }
    }

    /// <summary>Waits for at least one unread byte. Returns false at the end of the stream.</summary>
    public ValueTask<bool> WaitAsync(CancellationToken cancellationToken) =>
        HasBufferedBytes ? new(true) : FillAsync(cancellationToken);

    /// <summary>Consumes buffered bytes. The span is valid until the next read.</summary>
    public ReadOnlySpan<byte> Dequeue(long countMax)
    {
        var bytes = _buffer.AsSpan(_start, (int)Math.Min(countMax, _end - _start));
        _start += bytes.Length;
        return bytes;
    }

    /// <summary>Reads a line in Latin-1, without its line break.</summary>
    public async ValueTask<string> ReadLineAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            if (TryDequeueLine(out var line)) return Encoding.Latin1.GetString(line);
            if (!await FillAsync(cancellationToken)) throw Closed();
        }
    }

    /// <summary>Reads header lines up to and including the empty line.</summary>
    /// <exception cref="InvalidDataException">They are malformed or exceed the limits.</exception>
    public async ValueTask<HeaderList> ReadHeadersAsync(CancellationToken cancellationToken)
    {
        var headers = new HeaderList();
        var sizeBytes = 0;
        while (true)
        {
            if (!TryDequeueLine(out var line))
            {
                if (await FillAsync(cancellationToken)) continue;
                throw Closed();
            }

            if (line.IsEmpty) break;
            headers.AddLine(line);
            sizeBytes += line.Length + 2;
            if (sizeBytes > ProxyLimits.HeadersSizeMaxBytes || headers.Count > ProxyLimits.HeaderCountMax)
            {
                throw TooLarge();
            }
        }

        return headers.IsValid ? headers : throw new InvalidDataException("a response header is malformed");
    }

    public void Dispose() => socket.Dispose();

    private static InvalidDataException TooLarge() => new(
        $"the response headers exceed {ProxyLimits.HeadersSizeMaxBytes} bytes or {ProxyLimits.HeaderCountMax} lines");

    private static IOException Closed() => new("the pod closed the connection");

    private bool TryDequeueLine(out ReadOnlySpan<byte> line)
    {
        var length = _buffer.AsSpan(_start.._end).IndexOf((byte)'\n');
        line = Dequeue(length + 1).TrimEnd("\r\n"u8);
        return length >= 0;
    }

    private async ValueTask<bool> FillAsync(CancellationToken cancellationToken)
    {
        _buffer.AsSpan(_start.._end).CopyTo(_buffer);
        (_start, _end) = (0, _end - _start);
        if (_end >= ProxyLimits.HeadersSizeMaxBytes) throw TooLarge();
        if (_end == _buffer.Length) Array.Resize(ref _buffer, 2 * _end);
        var count = await socket.ReceiveAsync(_buffer.AsMemory(_end), cancellationToken);
        _end += count;
        return count > 0;
    }
}
