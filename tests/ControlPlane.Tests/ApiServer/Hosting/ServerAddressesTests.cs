using System.Collections.Immutable;
using ControlPlane.Api.Documents;
using ControlPlane.ApiServer.Hosting;

namespace ControlPlane.Tests.ApiServer.Hosting;

/// <summary>An entry is <c>HOST=MEMBER</c>. A leading <c>!</c> marks an entry or a member as down.</summary>
public sealed class ServerAddressesTests
{
    [Theory]
    // A server dies, and returns.
    [InlineData("a=1 b=2 c=3", "1 !2 3", true, "", "a=1 !b=2 c=3")]
    [InlineData("a=1 !b=2 c=3", "1 2 3", true, "", "a=1 b=2 c=3")]
    // A member is removed, and so is one that an earlier release left behind.
    [InlineData("z= a=1 b=2 c=3", "1 3", true, "", "a=1 c=3")]
    // A snapshot is restored on new hosts, which start one by one.
    [InlineData("a=1 b= x=7 y=8", "7 8 !9", true, "", "!a=1 !b= x=7 y=8")]
    [InlineData("a=1 b= x=7 y=8 z=9", "7 8 9", true, "a b", "x=7 y=8 z=9")]
    // Two servers run an earlier release. One dies and returns.
    [InlineData("a=1 b= c=", "1 !2 3", true, "c", "a=1 !b= c=")]
    [InlineData("a=1 !b= c= b=", "1 2 3", true, "b c", "a=1 b= c=")]
    // They are alive, but a firewall separates their API ports.
    [InlineData("a=1 b= c=", "1 2 3", true, "", "a=1 b= c=")]
    // On etcd, a server without a session is no member. One of an earlier release would not list itself again.
    [InlineData("a=1 b=2 c=", "1", false, "", "a=1 !c=")]
    [InlineData("a=1 !c=", "1 3", false, "c", "a=1 c=")]
    public void Only_live_servers_are_ready(
        string listed, string members, bool isComplete, string responding, string expected)
    {
        var states = members.Split(' ').ToDictionary(member => member.TrimStart('!'), member => member[0] != '!');
        var probes = ServerAddresses.Unclaimed(Parse(listed), states)
            .ToDictionary(address => address, address => responding.Contains(address.Host));
        var decided = ServerAddresses.Reconcile(Parse(listed), states, isComplete, probes);
        Assert.Equal(Parse(expected), decided);

        // Otherwise the leader would write the object in every round.
        var stored = ServerAddresses.Read(new() { ["subsets"] = ServerAddresses.ToSubsets(decided) });
        Assert.Equal(decided.OrderBy(server => !server.IsReady), stored);
        Assert.Equal(stored, ServerAddresses.Reconcile(stored, states, isComplete, probes));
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
    [InlineData("a= b=", "a=1 b=")]
    // Servers behind one load balancer advertise the same address.
    [InlineData("a=2", "a=2 a=1")]
    public void A_starting_server_lists_itself_once(string listed, string expected) =>
        Assert.Equal(Parse(expected), ServerAddresses.With(Parse(listed), Parse("a=1")[0]));

    private static ImmutableList<ListedServer> Parse(string text) => [.. text.Split(' ').Select(entry =>
        new ListedServer(entry.TrimStart('!').Split('=')[0], 6443, entry.Split('=')[1], entry[0] != '!'))];
}
