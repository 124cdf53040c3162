using System.Buffers.Binary;
using System.Text;
using ControlPlane.Agent.Networking.Netlink;

namespace ControlPlane.Agent.Networking.Nftables;

/// <summary>An atomic nftables transaction on one table.</summary>
internal sealed class NftablesBatch
{
    public const int Subsystem = 10;

    private const int BatchBegin = 16, BatchEnd = 17;
    private const int NewTable = 0, DeleteTable = 2, NewChain = 3, NewRule = 6, DeleteRule = 8;
    private const int NewSet = 9, NewElements = 12;
    private const int Create = 0x400, Append = 0x800;
    private const byte Ipv4 = 2;

    // Keeps each message below the 64 KiB limit.
    private const int ElementsMax = 500;

    private readonly NetlinkSocket _socket;
    private readonly string _table;
    private readonly Dictionary<string, int> _ruleCountByBaseChain = [];
    private int _setCount;

    private NftablesBatch(NetlinkSocket socket, string table)
    {
        _socket = socket;
        _table = table;
        AddMarker("begin a transaction", BatchBegin);
    }

    /// <summary>Starts a transaction that first deletes the table, if it exists.</summary>
    public static NftablesBatch Replacing(NetlinkSocket socket, string table)
    {
        var batch = new NftablesBatch(socket, table);

        // Add the table first, so that deleting it cannot fail.
        batch.AddTable();
        batch.AddMessage("remove the table", DeleteTable, 0, Message(1, table));
        return batch;
    }

    /// <summary>Starts a transaction that modifies the existing table. It must not be committed empty.</summary>
    public static NftablesBatch Changing(NetlinkSocket socket, string table) => new(socket, table);

    /// <summary>Creates a message with the <c>nfgenmsg</c> header for IPv4.</summary>
    public static NetlinkMessage Message() => new([Ipv4, 0, 0, 0]);

    /// <summary>Recreates the table. Without this call, it stays deleted.</summary>
    public void AddTable() => AddMessage("create the table", NewTable, Create, Message(1, _table));

    /// <summary>Adds a regular chain, which is reached only from other rules.</summary>
    public void AddChain(string name) =>
        AddMessage($"create chain {name}", NewChain, Create, Message(1, _table).PutString(3, name));

    /// <summary>Adds a base chain, which is attached to a netfilter hook.</summary>
    public void AddChain(string name, string type, NetfilterHook hook, int priority)
    {
        _ruleCountByBaseChain[name] = 0;
        AddMessage($"create chain {name}", NewChain, Create, Message(1, _table).PutString(3, name)
            .Nest(4, place => place.PutBigEndian(1, (uint)hook).PutBigEndian(2, (uint)priority)).PutString(7, type));
    }

    /// <param name="write">Adds the expressions. Evaluation stops at the first one that does not match.</param>
    /// <param name="comment">Shown by <c>iptables</c> and <c>nft</c>. ASCII, at most 127 characters.</param>
    /// <param name="compatProtocol">The protocol against which the kernel checks a match of iptables.</param>
    public void AddRule(string chain, Action<NetlinkMessage> write, string? comment = null, byte? compatProtocol = null)
    {
        var rule = Message(1, _table).PutString(2, chain).Nest(4, write);
        if (compatProtocol is { } protocol) rule.Nest(5, compat => compat.PutBigEndian(1, protocol).PutBigEndian(2, 0));
        if (_ruleCountByBaseChain.TryGetValue(chain, out var count)) _ruleCountByBaseChain[chain] = count + 1;
        if (comment is not null) rule.Put(7, [0, (byte)(comment.Length + 1), .. Encoding.ASCII.GetBytes(comment), 0]);
        AddMessage($"add a rule to {chain}", NewRule, Create | Append, rule);
    }

    /// <param name="handle">See <see cref="NftablesQueries.Rules"/>.</param>
    public void RemoveRule(string chain, ulong handle)
    {
        Span<byte> number = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(number, handle);
        AddMessage($"remove a rule from {chain}", DeleteRule, 0, Message(1, _table).PutString(2, chain).Put(3, number));
    }

    /// <summary>Adds a verdict map from keys to chains.</summary>
    /// <param name="keyType">See <see cref="NftablesExpressions"/>.</param>
    public void AddMap(string name, int keyType, int keyBytes, IReadOnlyCollection<(byte[] Key, string Chain)> elements)
    {
        const uint isMap = 8, toVerdict = 0xffffff00, verdictBytes = 16;
        AddMessage($"create map {name}", NewSet, Create, Message(1, _table).PutString(2, name).PutBigEndian(3, isMap)
            .PutBigEndian(4, (uint)keyType).PutBigEndian(5, (uint)keyBytes).PutBigEndian(6, toVerdict)
            .PutBigEndian(7, verdictBytes).PutBigEndian(10, (uint)++_setCount));
        AddElements(name, [.. elements.Select(element => (element.Key, (string?)element.Chain))]);
    }

    public void AddSet(string name, int keyType, int keyBytes, IReadOnlyCollection<byte[]> elements)
    {
        AddMessage($"create set {name}", NewSet, Create, Message(1, _table).PutString(2, name).PutBigEndian(3, 0)
            .PutBigEndian(4, (uint)keyType).PutBigEndian(5, (uint)keyBytes).PutBigEndian(10, (uint)++_setCount));
        AddElements(name, [.. elements.Select(element => (element, (string?)null))]);
    }

    /// <summary>Adds a set that rules fill, and whose elements expire.</summary>
    public void AddDynamicSet(string name, int keyType, int keyBytes, int sizeMax, TimeSpan timeout)
    {
        const uint hasTimeout = 0x10, isDynamic = 0x20;
        Span<byte> milliseconds = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(milliseconds, (long)timeout.TotalMilliseconds);
        AddMessage($"create set {name}", NewSet, Create, Message(1, _table).PutString(2, name)
            .PutBigEndian(3, hasTimeout | isDynamic).PutBigEndian(4, (uint)keyType).PutBigEndian(5, (uint)keyBytes)
            .Nest(9, description => description.PutBigEndian(1, (uint)sizeMax))
            .PutBigEndian(10, (uint)++_setCount).Put(11, milliseconds));
    }

    /// <summary>Adds a chain with a unique name, which a saved copy of the table lacks. Call it last.</summary>
    public TableCanary AddCanary()
    {
        var chain = $"canary-{Random.Shared.Next():x8}";
        AddChain(chain);
        AddRule(chain, rule => rule.Accept());
        return new(_table, new Dictionary<string, int>(_ruleCountByBaseChain) { [chain] = 1 });
    }

    /// <exception cref="NetlinkException">The transaction failed and the table is unchanged.</exception>
    public void Commit()
    {
        AddMarker("end a transaction", BatchEnd);
        _socket.Send();
    }

    private void AddElements(string set, IReadOnlyCollection<(byte[] Key, string? Chain)> elements)
    {
        foreach (var part in elements.Chunk(ElementsMax))
        {
            AddMessage(
                $"add elements to {set}", NewElements, Create, Message(1, _table).PutString(2, set).Nest(3, list =>
            {
                foreach (var (key, chain) in part)
                {
                    list.Nest(1, element =>
                    {
                        element.Nest(1, value => value.Put(1, key));
                        if (chain is not null) element.Nest(2, data => data.GoTo(chain));
                    });
                }
            }));
        }
    }

    private void AddMarker(string purpose, int type) =>
        _socket.Add(purpose, type, 0, new([0, 0, 0, Subsystem]), isAcknowledged: false);

    private void AddMessage(string purpose, int message, int flags, NetlinkMessage content) =>
        _socket.Add(purpose, Subsystem << 8 | message, flags, content);

    private static NetlinkMessage Message(int type, string name) => Message().PutString(type, name);
}

/// <summary>A netfilter hook.</summary>
internal enum NetfilterHook
{
    Prerouting = 0,
    Input = 1,
    Forward = 2,
    OwnPacket = 3,
    Postrouting = 4,
}
