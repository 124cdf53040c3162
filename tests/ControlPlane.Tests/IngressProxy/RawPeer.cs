using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using ControlPlane.Harness;

namespace ControlPlane.Tests.IngressProxy;

/// <summary>One end of a TCP connection that uses no HTTP library. Strings have one character for each byte.</summary>
internal sealed class RawPeer(Socket socket) : IDisposable
{
    private readonly byte[] _buffer = new byte[64 * 1024];
    private string _unread = "";

    public Socket Socket => socket;

    public static async Task<RawPeer> ConnectAsync(IPEndPoint address)
    {
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(address);
        return new(socket);
    }

    public static async Task<RawPeer> AcceptAsync(TcpListener listener) =>
        new(await listener.AcceptSocketAsync().OrTimeoutAsync());

    public static string Utf8(string text) => Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(text));

    public Task SendAsync(string bytes) => socket.SendAsync(Encoding.Latin1.GetBytes(bytes)).OrTimeoutAsync();

    /// <summary>Reads up to a delimiter, which is consumed but not returned.</summary>
    public async Task<string> ReadUntilAsync(string delimiter)
    {
        int end;
        while ((end = _unread.IndexOf(delimiter, StringComparison.Ordinal)) < 0)
        {
            if (!await FillAsync()) throw new EndOfStreamException($"the connection ended after \"{_unread}\"");
        }

        return (await ReadAsync(end + delimiter.Length))[..end];
    }

    public Task<string> ReadHeadAsync() => ReadUntilAsync("\r\n\r\n");

    /// <summary>Reads a number of bytes, or fewer if the connection ends.</summary>
    public async Task<string> ReadAsync(int count = int.MaxValue)
    {
        var isOpen = true;
        while (isOpen && _unread.Length < count) isOpen = await FillAsync();
        var read = _unread[..Math.Min(count, _unread.Length)];
        _unread = _unread[read.Length..];
        return read;
    }

    /// <summary>Reads and unframes the body that a head announces.</summary>
    public async Task<string> ReadBodyAsync(string head)
    {
        var lines = head.ToLowerInvariant().Split("\r\n");
        if (!lines.Contains("transfer-encoding: chunked"))
        {
            var length = lines.FirstOrDefault(line => line.StartsWith("content-length:", StringComparison.Ordinal));
            return await ReadAsync(length is null ? 0 : int.Parse(length.Split(':')[1]));
        }

        var body = new StringBuilder();
        for (var size = -1; size != 0; Assert.Equal("", await ReadUntilAsync("\r\n")))
        {
            size = int.Parse(await ReadUntilAsync("\r\n"), NumberStyles.HexNumber);
            body.Append(await ReadAsync(size));
        }

        return body.ToString();
    }

    public void Dispose() => socket.Dispose();

    private async Task<bool> FillAsync()
    {
        var count = await socket.ReceiveAsync(_buffer).OrTimeoutAsync();
        _unread += Encoding.Latin1.GetString(_buffer, 0, count);
        return count > 0;
    }
}
