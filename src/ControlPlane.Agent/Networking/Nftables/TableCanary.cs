using ControlPlane.Agent.Networking.Netlink;

namespace ControlPlane.Agent.Networking.Nftables;

/// <summary>Detects that another tool has deleted, flushed or replaced a table, without reading all of it.</summary>
/// <param name="ruleCounts">The minimum number of rules in some of its chains.</param>
internal sealed class TableCanary(string table, IReadOnlyDictionary<string, int> ruleCounts)
{
    /// <summary>For a table that an earlier process wrote, of which only the name of a chain is known.</summary>
    public static TableCanary OfChain(string table, string chain) =>
        new(table, new Dictionary<string, int> { [chain] = 1 });

    /// <exception cref="NetlinkException">The query failed.</exception>
    public bool IsIntact()
    {
        using var socket = NetlinkSocket.ForNetfilter();
        return ruleCounts.All(chain => NftablesQueries.Rules(socket, table, chain.Key).Count >= chain.Value);
    }
}
