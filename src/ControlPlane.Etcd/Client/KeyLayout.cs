using System.Text;
using ControlPlane.Etcd.Protocol;
using ControlPlane.Store;
using Google.Protobuf;
using Record = ControlPlane.Store.Record;

namespace ControlPlane.Etcd.Client;

/// <summary>The layout of the keys in etcd.</summary>
/// <remarks>
/// Under the prefix <c>/controlplane/</c>, <c>data</c> is followed by the store key
/// (<c>/controlplane/data/registry/pods/default/web</c>). <c>leader</c> holds the leader's name, attached to its lease.
/// <c>servers/NAME</c> holds a server's address and <c>levels/NAME</c> its version level, both attached to its lease.
/// <c>compacted</c> holds the compaction revision in decimal.
/// <c>pulse</c> is a marker that is written to observe watch progress.
/// </remarks>
internal sealed class KeyLayout
{
    private readonly byte[] _data;

    public KeyLayout(string prefix)
    {
        if (!prefix.EndsWith('/')) prefix += "/";
        var area = Encoding.UTF8.GetBytes(prefix);
        First = ByteString.CopyFrom(area);
        End = PrefixEnd(area);
        _data = [.. area, .. "data"u8];
        DataEnd = PrefixEnd(_data);
        Leader = ByteString.CopyFromUtf8(prefix + "leader");
        Servers = ByteString.CopyFromUtf8(prefix + "servers/");
        Levels = ByteString.CopyFromUtf8(prefix + "levels/");
        Compacted = ByteString.CopyFromUtf8(prefix + "compacted");
        Pulse = ByteString.CopyFromUtf8(prefix + "pulse");
    }

    /// <summary>The start of the prefix's key range. <c>End</c> is its exclusive end.</summary>
    public ByteString First { get; }

    public ByteString End { get; }

    /// <summary>The exclusive end of the data keys.</summary>
    public ByteString DataEnd { get; }

    public ByteString Leader { get; }

    /// <summary>The prefix of the server keys.</summary>
    public ByteString Servers { get; }

    /// <summary>The prefix of the keys with the servers' version levels.</summary>
    public ByteString Levels { get; }

    public ByteString Compacted { get; }

    public ByteString Pulse { get; }

    public ByteString Server(string name) => ByteString.CopyFrom([.. Servers.Span, .. Encoding.UTF8.GetBytes(name)]);

    public ByteString Level(string name) => ByteString.CopyFrom([.. Levels.Span, .. Encoding.UTF8.GetBytes(name)]);

    /// <summary>Maps a store key to its etcd key.</summary>
    public ByteString ToEtcdKey(ReadOnlySpan<byte> key)
    {
        var whole = new byte[_data.Length + key.Length];
        _data.CopyTo(whole, 0);
        key.CopyTo(whole.AsSpan(_data.Length));
        return UnsafeByteOperations.UnsafeWrap(whole);
    }

    /// <summary>
    /// Maps a store range end to etcd's <c>range_end</c>. Null means a single key, and empty means "to the last key".
    /// </summary>
    public ByteString ToEtcdRangeEnd(ReadOnlyMemory<byte>? end) => end switch
    {
        null => ByteString.Empty,
        { IsEmpty: true } => DataEnd,
        { } bound => ToEtcdKey(bound.Span),
    };

    /// <summary>Maps an etcd key to its store key, which shares its bytes with <paramref name="key"/>.</summary>
    public bool TryFromEtcd(ByteString key, out ReadOnlyMemory<byte> inStore)
    {
        var isData = key.Span.StartsWith(_data);
        inStore = isData ? key.Memory[_data.Length..] : default;
        return isData;
    }

    /// <summary>Converts to a store record that shares its key and value with the message.</summary>
    /// <exception cref="InvariantViolationException">The key is not a data key.</exception>
    public Record ToRecord(KeyValue message)
    {
        Invariant.That(TryFromEtcd(message.Key, out var key));
        return new Record(
            key, message.Value.Memory, new Revision(message.CreateRevision), new Revision(message.ModRevision),
            message.Version, new LeaseId(message.Lease));
    }

    /// <summary>
    /// Returns the first key after all keys with <paramref name="prefix"/>, whose last byte must be below 255.
    /// </summary>
    private static ByteString PrefixEnd(byte[] prefix)
    {
        byte[] end = [.. prefix];
        end[^1]++;
        return ByteString.CopyFrom(end);
    }
}
