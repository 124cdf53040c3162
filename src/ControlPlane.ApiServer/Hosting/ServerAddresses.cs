using System.Collections.Immutable;
using System.Text.Json.Nodes;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>One address in Endpoints <c>default/kubernetes</c>.</summary>
/// <param name="Member">The ID of the member that published it, or "" in an entry that was stored without one.</param>
internal sealed record ListedServer(string Host, int Port, string Member, bool IsReady)
{
    public (string, int) Address => (Host, Port);
}

/// <summary>Reads, writes and decides the content of Endpoints <c>default/kubernetes</c> (ADR 120). Pure.</summary>
internal static class ServerAddresses
{
    private const string MemberKind = "Member";

    public static ImmutableList<ListedServer> Read(JsonObject endpoints) =>
    [
        .. from subset in endpoints.Items("subsets")
           from isReady in (bool[])[true, false]
           from address in subset.Items(isReady ? "addresses" : "notReadyAddresses")
           from port in subset.Items("ports")
           select new ListedServer(address.Text("ip"), (int)(port.Number("port") ?? 443),
               address.Text("targetRef", "kind") == MemberKind ? address.Text("targetRef", "name") : "", isReady),
    ];

    /// <summary>
    /// Returns one subset for each port, those with a ready server first. Kubernetes has exactly one, so clients such
    /// as Patroni read only the first.
    /// </summary>
    public static JsonArray ToSubsets(IEnumerable<ListedServer> servers) =>
        new([.. servers.OrderBy(server => !server.IsReady).GroupBy(server => server.Port).Select(ToSubset)]);

    /// <summary>Lists a server once, in place of its earlier address.</summary>
    public static ImmutableList<ListedServer> With(ImmutableList<ListedServer> listed, ListedServer self)
    {
        bool IsOwn(ListedServer one) => one.Member == self.Member;
        var index = listed.FindIndex(IsOwn);
        return index < 0 ? listed.Add(self) : listed.RemoveAll(IsOwn).Insert(index, self);
    }

    /// <summary>Marks dead servers as not ready and live ones as ready, and drops those that are no members.</summary>
    /// <param name="members">Whether each member is reachable, by ID.</param>
    public static ImmutableList<ListedServer> Reconcile(
        ImmutableList<ListedServer> listed, IReadOnlyDictionary<string, bool> members) =>
    [
        .. listed.Where(one => members.ContainsKey(one.Member))
            .Select(one => one with { IsReady = members[one.Member] }).Distinct(),
    ];

    private static JsonObject ToSubset(IGrouping<int, ListedServer> servers)
    {
        var subset = new JsonObject();
        foreach (var group in servers.GroupBy(server => server.IsReady ? "addresses" : "notReadyAddresses"))
        {
            subset[group.Key] = new JsonArray([.. group.Select(ToAddress)]);
        }

        var port = new JsonObject { ["name"] = "https", ["port"] = servers.Key, ["protocol"] = "TCP" };
        subset["ports"] = new JsonArray(port);
        return subset;
    }

    private static JsonObject ToAddress(ListedServer server)
    {
        var address = new JsonObject { ["ip"] = server.Host };
        if (server.Member.Length == 0) return address;
        address["targetRef"] = new JsonObject { ["kind"] = MemberKind, ["name"] = server.Member };
        return address;
    }
}
