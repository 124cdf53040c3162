using System.Buffers.Binary;
using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Networking.Netlink;

/// <summary>
/// A netlink socket. It stays in the network namespace of the thread that opened it. Not thread-safe.
/// </summary>
internal sealed class NetlinkSocket : IDisposable
{
    private const int HeaderBytes = 16;
    private const int FlagsAt = 6;
    private const int SequenceAt = 8;
    private const short IsRequest = 1, WantsAck = 4;
    private const int ErrorOrAck = 2, Done = 3;

    // The rules for a thousand Services take several megabytes. A larger batch raises it.
    private const int BufferBytes = 8 << 20;

    private readonly int _socket;
    private readonly MemoryStream _batch = new();
    private readonly List<string> _purposes = [];
    private readonly byte[] _received = new byte[1 << 16];
    private uint _first = 1;
    private int _lastAt;

    private NetlinkSocket(int protocol)
    {
        _socket = NetworkSyscalls.OpenNetlink(protocol);
        if (_socket < 0) throw new NetlinkException("open a netlink socket", _socket);
        NetworkSyscalls.SetBuffers(_socket, BufferBytes);
    }

    /// <exception cref="NetlinkException">The rtnetlink socket cannot be opened.</exception>
    public static NetlinkSocket ForRoutes() => new(0);

    /// <exception cref="NetlinkException">The nfnetlink socket cannot be opened.</exception>
    public static NetlinkSocket ForNetfilter() => new(12);

    /// <exception cref="NetlinkException">The sock_diag socket cannot be opened.</exception>
    public static NetlinkSocket ForSockets() => new(4);

    /// <summary>Adds a message to the batch.</summary>
    /// <param name="purpose">The description for the error message, such as <c>add a route to 10.244.0.7</c>.</param>
    /// <param name="isAcknowledged">
    /// False for the begin and end markers of a transaction, which are not acknowledged.
    /// </param>
    public void Add(string purpose, int type, int flags, NetlinkMessage message, bool isAcknowledged = true)
    {
        if (isAcknowledged) _lastAt = (int)_batch.Length;
        Span<byte> header = stackalloc byte[HeaderBytes];
        BinaryPrimitives.WriteInt32LittleEndian(header, HeaderBytes + message.Length);
        BinaryPrimitives.WriteUInt16LittleEndian(header[4..], (ushort)type);
        BinaryPrimitives.WriteInt16LittleEndian(header[FlagsAt..], (short)(flags | IsRequest));
        BinaryPrimitives.WriteUInt32LittleEndian(header[SequenceAt..], _first + (uint)_purposes.Count);
        _batch.Write(header);
        _batch.Write(message.Bytes);
        _purposes.Add(purpose);
    }

    /// <summary>
    /// Sends the batch. Link and route messages are applied one by one, nftables messages atomically.
    /// </summary>
    /// <returns>The replies to queries, without their netlink headers.</returns>
    /// <exception cref="NetlinkException">The first error that the kernel reported.</exception>
    public List<byte[]> Send()
    {
        var batch = _batch.ToArray();
        var first = _first;
        var purposes = _purposes.ToArray();
        _first += (uint)purposes.Length;
        _batch.SetLength(0);
        _purposes.Clear();

        // Request an ACK only for the last message. Errors are always reported, and arrive before it.
        batch[_lastAt + FlagsAt] |= (byte)WantsAck;
        var last = BinaryPrimitives.ReadUInt32LittleEndian(batch.AsSpan(_lastAt + SequenceAt));
        if (batch.Length > BufferBytes) NetworkSyscalls.SetBuffers(_socket, batch.Length);
        if (NetworkSyscalls.Send(_socket, batch) is < 0 and var sendError)
        {
            throw new NetlinkException(purposes[0], sendError);
        }

        List<byte[]> replies = [];
        while (true)
        {
            var count = NetworkSyscalls.Receive(_socket, _received);
            if (count == -FileSyscalls.ErrInterrupted) continue;
            if (count <= 0) throw new NetlinkException(purposes[0], count);
            for (var rest = _received.AsSpan(0, count); rest.Length >= HeaderBytes + sizeof(int);)
            {
                var length = BinaryPrimitives.ReadInt32LittleEndian(rest);
                var sequence = BinaryPrimitives.ReadUInt32LittleEndian(rest[SequenceAt..]);

                // Skip late replies to an earlier batch that failed.
                if (sequence >= first && BinaryPrimitives.ReadUInt16LittleEndian(rest[4..]) is ErrorOrAck or Done)
                {
                    var error = BinaryPrimitives.ReadInt32LittleEndian(rest[HeaderBytes..]);
                    if (error != 0) throw new NetlinkException(purposes[(int)(sequence - first)], error);
                    if (sequence == last) return replies;
                }
                else if (sequence >= first)
                {
                    replies.Add(rest[HeaderBytes..length].ToArray());
                }

                rest = rest[Math.Min(rest.Length, length + 3 & ~3)..];
            }
        }
    }

    public void Dispose() => _ = Native.Close(_socket);
}

/// <summary>A netlink request failed.</summary>
/// <param name="error">The negative errno.</param>
internal sealed class NetlinkException(string purpose, int error)
    : IOException($"{purpose}: {Marshal.GetPInvokeErrorMessage(-error)}")
{
    public bool IsAlreadyExists => -error == FileSyscalls.ErrExists;

    public bool IsNotFound => -error == Native.ErrNoSuchFile;

    /// <summary>Whether retrying is futile because the agent lacks a privilege or the kernel lacks a feature.</summary>
    public bool IsPermanent =>
        -error is 1 or Native.ErrAccess or 19 or 22 or 38 or 93 or FileSyscalls.ErrNotSupported or 97;
}
