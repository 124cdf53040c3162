using System.Buffers.Binary;
using System.Text;

namespace ControlPlane.Agent.Networks;

/// <summary>Changes a table of rules for packets. All of it takes effect at once, or nothing does.</summary>
internal sealed class RuleBatch
{
    public const int Subsystem = 10;

    private const int BatchBegin = 16, BatchEnd = 17;
    private const int NewTable = 0, DeleteTable = 2, NewChain = 3, NewRule = 6, DeleteRule = 8;
    private const int NewSet = 9, NewElements = 12;
    private const int Create = 0x400, Append = 0x800;
    private const byte Ipv4 = 2;

    // A message has at most 64 KiB.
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

    /// <summary>Begins with the removal of the table, if there is one.</summary>
    public static RuleBatch Replacing(NetlinkSocket socket, string table)
    {
        var batch = new RuleBatch(socket, table);

        // So that there is one to remove.
        batch.AddTable();
        batch.Do("remove the table", DeleteTable, 0, Message(1, table));
        return batch;
    }

    /// <summary>Leaves the table as it is but for what is added or removed. The batch must not stay empty.</summary>
    public static RuleBatch Changing(NetlinkSocket socket, string table) => new(socket, table);

    /// <summary>The beginning of each message about rules.</summary>
    public static NetlinkMessage Message() => new([Ipv4, 0, 0, 0]);

    /// <summary>Makes the table anew. Without this call it stays removed.</summary>
    public void AddTable() => Do("make the table", NewTable, Create, Message(1, _table));

    /// <summary>Adds a chain that other rules lead to.</summary>
    public void AddChain(string name) => Do($"make chain {name}", NewChain, Create, Message(1, _table).Text(3, name));

    /// <summary>Adds a chain that packets pass by themselves.</summary>
    public void AddChain(string name, string type, PacketHook hook, int priority) =>
        Do($"make chain {name}", NewChain, Create, Message(1, _table).Text(3, name)
            .Nest(4, place => place.BigEndian(1, (uint)hook).BigEndian(2, (uint)priority)).Text(7, type));

    /// <param name="write">Adds the expressions; a packet must satisfy each to reach the next.</param>
    /// <param name="comment">Shown by <c>iptables</c> and <c>nft</c>; ASCII, at most 127 characters.</param>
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
        Do($"remove a rule of {chain}", DeleteRule, 0, Message(1, _table).Text(2, chain).Put(3, number));
    }

    /// <summary>Adds keys, each with a chain to go on in.</summary>
    /// <param name="keyType">See <see cref="RuleExpressions"/>.</param>
    public void AddMap(string name, int keyType, int keyBytes, IReadOnlyCollection<(byte[] Key, string Chain)> elements)
    {
        const uint isMap = 8, toVerdict = 0xffffff00, verdictBytes = 16;
        Do($"make map {name}", NewSet, Create, Message(1, _table).Text(2, name).BigEndian(3, isMap)
            .BigEndian(4, (uint)keyType).BigEndian(5, (uint)keyBytes).BigEndian(6, toVerdict)
            .BigEndian(7, verdictBytes).BigEndian(10, (uint)++_setCount));
        AddElements(name, [.. elements.Select(element => (element.Key, (string?)element.Chain))]);
    }

    public void AddSet(string name, int keyType, int keyBytes, IReadOnlyCollection<byte[]> elements)
    {
        Do($"make set {name}", NewSet, Create, Message(1, _table).Text(2, name).BigEndian(3, 0)
            .BigEndian(4, (uint)keyType).BigEndian(5, (uint)keyBytes).BigEndian(10, (uint)++_setCount));
        AddElements(name, [.. elements.Select(element => (element, (string?)null))]);
    }

    /// <exception cref="NetlinkException">The kernel refused; the table is as it was.</exception>
    public void Commit()
    {
        Frame("end a transaction", BatchEnd);
        _socket.Send();
    }

    private void AddElements(string set, IReadOnlyCollection<(byte[] Key, string? Chain)> elements)
    {
        foreach (var part in elements.Chunk(ElementsMax))
        {
            Do($"fill {set}", NewElements, Create, Message(1, _table).Text(2, set).Nest(3, list =>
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

/// <summary>The place on a packet's way through the machine.</summary>
internal enum PacketHook
{
    Arrival = 0,
    Input = 1,
    Forward = 2,
    OwnPacket = 3,
    Departure = 4,
}
