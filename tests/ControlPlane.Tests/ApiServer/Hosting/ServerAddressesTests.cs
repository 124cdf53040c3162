using System.Collections.Immutable;
using ControlPlane.ApiServer.Hosting;

namespace ControlPlane.Tests.ApiServer.Hosting;

/// <summary>An entry is <c>HOST=MEMBER</c>. A leading <c>!</c> marks an entry or a member as down.</summary>
public sealed class ServerAddressesTests
{
    [Theory]
    // A server dies, and returns.
    [InlineData("a=1 b=2 c=3", "1 !2 3", "a=1 !b=2 c=3")]
    [InlineData("a=1 !b=2 c=3", "1 2 3", "a=1 b=2 c=3")]
    // A member is removed, and so is an entry that was stored without an ID.
    [InlineData("z= a=1 b=2 c=3", "1 3", "a=1 c=3")]
    // A snapshot is restored on new hosts, which start one by one.
    [InlineData("a=1 b= x=7 y=8", "7 8 !9", "x=7 y=8")]
    public void Only_live_servers_are_ready(string listed, string members, string expected)
    {
        var states = members.Split(' ').ToDictionary(member => member.TrimStart('!'), member => member[0] != '!');
        var decided = ServerAddresses.Reconcile(Parse(listed), states);
        Assert.Equal(Parse(expected), decided);

        // Otherwise the leader would write the object in every round.
        var stored = ServerAddresses.Read(new() { ["subsets"] = ServerAddresses.ToSubsets(decided) });
        Assert.Equal(decided.OrderBy(server => !server.IsReady), stored);
        Assert.Equal(stored, ServerAddresses.Reconcile(stored, states));
    }

    [Fact]
    public void The_first_subset_has_all_ready_servers_of_its_port()
    {
        var subsets = ServerAddresses.ToSubsets([new("z", 7443, "9", IsReady: false), .. Parse("!a=1 b=2 c=3")]);
        Assert.Equal(2, subsets.Count);
        Assert.Equal(["b", "c"], subsets[0].Items("addresses").Select(address => address.Text("ip")));
        Assert.Equal(["a"], subsets[0].Items("notReadyAddresses").Select(address => address.Text("ip")));
    }

    [Theory]
    [InlineData("b=2", "b=2 a=1")]
    [InlineData("!old=1 b=2", "a=1 b=2")]
    // Servers behind one load balancer advertise the same address.
    [InlineData("a=2", "a=2 a=1")]
    public void A_starting_server_lists_itself_once(string listed, string expected) =>
        Assert.Equal(Parse(expected), ServerAddresses.With(Parse(listed), Parse("a=1")[0]));

    private static ImmutableList<ListedServer> Parse(string text) => [.. text.Split(' ').Select(entry =>
        new ListedServer(entry.TrimStart('!').Split('=')[0], 6443, entry.Split('=')[1], entry[0] != '!'))];
}
