using System.Buffers.Binary;
using System.Text;

namespace ControlPlane.Agent.Networks;

/// <summary>An atomic nftables transaction on one table.</summary>
internal sealed class RuleBatch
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
    private int _setCount;

    private RuleBatch(NetlinkSocket socket, string table)
    {
        _socket = socket;
        _table = table;
        Frame("begin a transaction", BatchBegin);
    }

    /// <summary>Starts a transaction that first deletes the table, if it exists.</summary>
    public static RuleBatch Replacing(NetlinkSocket socket, string table)
    {
        var batch = new RuleBatch(socket, table);

        // Add the table first, so that deleting it cannot fail.
        batch.AddTable();
        batch.Do("remove the table", DeleteTable, 0, Message(1, table));
        return batch;
    }

    /// <summary>Starts a transaction that modifies the existing table. It must not be committed empty.</summary>
    public static RuleBatch Changing(NetlinkSocket socket, string table) => new(socket, table);

    /// <summary>Creates a message with the <c>nfgenmsg</c> header for IPv4.</summary>
    public static NetlinkMessage Message() => new([Ipv4, 0, 0, 0]);

    /// <summary>Recreates the table. Without this call, it stays deleted.</summary>
    public void AddTable() => Do("create the table", NewTable, Create, Message(1, _table));

    /// <summary>Adds a regular chain, which is reached only from other rules.</summary>
    public void AddChain(string name) => Do($"create chain {name}", NewChain, Create, Message(1, _table).Text(3, name));

    /// <summary>Adds a base chain, which is attached to a netfilter hook.</summary>
    public void AddChain(string name, string type, PacketHook hook, int priority) =>
        Do($"create chain {name}", NewChain, Create, Message(1, _table).Text(3, name)
            .Nest(4, place => place.BigEndian(1, (uint)hook).BigEndian(2, (uint)priority)).Text(7, type));

    /// <param name="write">Adds the expressions. Evaluation stops at the first one that does not match.</param>
    /// <param name="comment">Shown by <c>iptables</c> and <c>nft</c>. ASCII, at most 127 characters.</param>
    public void AddRule(string chain, Action<NetlinkMessage> write, string? comment = null)
    {
        var rule = Message(1, _table).Text(2, chain).Nest(4, write);
        if (comment is not null) rule.Put(7, [0, (byte)(comment.Length + 1), .. Encoding.ASCII.GetBytes(comment), 0]);
        Do($"add a rule to {chain}", NewRule, Create | Append, rule);
    }

    /// <param name="handle">See <see cref="RuleQueries.Rules"/>.</param>
    public void RemoveRule(string chain, ulong handle)
    {
        Span<byte> number = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(number, handle);
        Do($"remove a rule from {chain}", DeleteRule, 0, Message(1, _table).Text(2, chain).Put(3, number));
    }

    /// <summary>Adds a verdict map from keys to chains.</summary>
    /// <param name="keyType">See <see cref="RuleExpressions"/>.</param>
    public void AddMap(string name, int keyType, int keyBytes, IReadOnlyCollection<(byte[] Key, string Chain)> elements)
    {
        const uint isMap = 8, toVerdict = 0xffffff00, verdictBytes = 16;
        Do($"create map {name}", NewSet, Create, Message(1, _table).Text(2, name).BigEndian(3, isMap)
            .BigEndian(4, (uint)keyType).BigEndian(5, (uint)keyBytes).BigEndian(6, toVerdict)
            .BigEndian(7, verdictBytes).BigEndian(10, (uint)++_setCount));
        AddElements(name, [.. elements.Select(element => (element.Key, (string?)element.Chain))]);
    }

    public void AddSet(string name, int keyType, int keyBytes, IReadOnlyCollection<byte[]> elements)
    {
        Do($"create set {name}", NewSet, Create, Message(1, _table).Text(2, name).BigEndian(3, 0)
            .BigEndian(4, (uint)keyType).BigEndian(5, (uint)keyBytes).BigEndian(10, (uint)++_setCount));
        AddElements(name, [.. elements.Select(element => (element, (string?)null))]);
    }

    /// <exception cref="NetlinkException">The transaction failed and the table is unchanged.</exception>
    public void Commit()
    {
        Frame("end a transaction", BatchEnd);
        _socket.Send();
    }

    private void AddElements(string set, IReadOnlyCollection<(byte[] Key, string? Chain)> elements)
    {
        foreach (var part in elements.Chunk(ElementsMax))
        {
            Do($"add elements to {set}", NewElements, Create, Message(1, _table).Text(2, set).Nest(3, list =>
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

    private void Frame(string purpose, int type) =>
        _socket.Add(purpose, type, 0, new([0, 0, 0, Subsystem]), isAnswered: false);

    private void Do(string purpose, int message, int flags, NetlinkMessage content) =>
        _socket.Add(purpose, Subsystem << 8 | message, flags, content);

    private static NetlinkMessage Message(int type, string name) => Message().Text(type, name);
}

/// <summary>A netfilter hook.</summary>
internal enum PacketHook
{
    Arrival = 0,
    Input = 1,
    Forward = 2,
    OwnPacket = 3,
    Departure = 4,
}
