using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Harness;
using ControlPlane.Store.States;
using ControlPlane.Tests.Store;

namespace ControlPlane.Tests.ApiServer.Admission;

public sealed class AllocationTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(10)]
    [InlineData(5_000)]
    public void The_index_reads_only_what_has_changed_in_either_direction(int count)
    {
        var store = new StoreState(historyBytesMax: 1 << 16);
        var reads = 0;
        var prefix = Keys.Text(ObjectKeys.Prefix(Service.Resource, null));
        var index = new AllocationIndex<int>(Service.Resource, record =>
        {
            reads++;
            return [int.Parse(record.Value.Span)];
        });
        for (var i = 0; i < count; i++) store.Run(Keys.Put($"{prefix}{i}", $"{i}"));
        var first = store.View;
        index.MoveTo(first);

        store.Run(Keys.Put($"{prefix}1", "2"), Keys.Delete($"{prefix}3"));
        for (var i = 0; i < count; i++) store.Run(Keys.Put($"/other/{i}", "3"));
        Assert.Equal((3, 0, 2, 0), MoveTo(store.View));
        Assert.Equal((3, 1, 1, 1), MoveTo(first));

        store.Run(Keys.Put($"{prefix}4", "corrupt"));
        Assert.Throws<FormatException>(() => MoveTo(store.View));
        Assert.Equal((count, 1, 1, 1), MoveTo(first));

        (int, int, int, int) MoveTo(StoreView view)
        {
            reads = 0;
            index.MoveTo(view);
            return (reads, index.CountOf(1), index.CountOf(2), index.CountOf(3));
        }
    }

    [Fact]
    public async Task Of_two_servers_one_gets_an_address_or_port_also_after_a_restart_and_a_release()
    {
        for (var round = 0; round < 3; round++)
        {
            await using var other = await StartAsync();
            foreach (var spec in (string[])[
                """{"clusterIP": "10.96.0.77", "ports": [{"port": 80}]}""",
                """{"type": "NodePort", "ports": [{"port": 80, "nodePort": 30007}]}"""])
            {
                var tries = Enumerable.Range(0, 6).Select(i => Task.Run(
                    () => CreateAsync(i % 2 == 0 ? other : server.Host, Service.Resource, $"s{i}", spec))).ToList();
                await Assert.ThrowsAsync<ApiException>(() => Task.WhenAll(tries));
                var winner = await Assert.Single(tries, one => one.IsCompletedSuccessfully);
                Assert.Equal(5, tries.Count(one => one.Exception?.Message.Contains("already allocated") == true));
                await other.Client.DeleteAsync(winner.Key, DeleteQuery.Default, Stop);
            }
        }
    }

    [Fact]
    public async Task Servers_fill_exactly_the_pod_ranges_that_larger_and_smaller_manual_ones_leave()
    {
        foreach (var range in (string[])["128.0/17", "64.0/18", "32.0/19", "16.0/20", "15.64/26"])
        {
            await CreateAsync(server.Host, Node.Resource, $"m{range[^2..]}", $$"""{"podCIDR": "10.244.{{range}}"}""");
        }

        var ranges = new List<string>();
        for (var round = 0; round < 2; round++)
        {
            await using var other = await StartAsync();
            ranges.AddRange(await Task.WhenAll(Enumerable.Range(8 * round, 8)
                .Select(i => Task.Run(() => JoinAsync(i % 2 == 0 ? other : server.Host, $"n{i}")))));
        }

        Assert.Equal(Enumerable.Range(0, 15).Select(i => $"10.244.{i}.0/24").Append("").Order(), ranges.Order());
        await server.Host.Client.DeleteAsync(new(Node.Resource, null, "m26"), DeleteQuery.Default, Stop);
        Assert.Equal("10.244.15.0/24", await JoinAsync(server.Host, "last"));

        static async Task<string> JoinAsync(ApiServerHost host, string name) =>
            (await CreateAsync(host, Node.Resource, name, "{}")).ToDocument().Text("spec", "podCIDR");
    }

    private async Task<ApiServerHost> StartAsync()
    {
        var host = await ApiServerHost.StartAsync(ServerFixture.Options(), server.Store, Stop);
        await host.Ready.OrTimeoutAsync();
        return host;
    }

    private static Task<ResourceObject> CreateAsync(
        ApiServerHost host, ResourceDescriptor resource, string name, string spec)
    {
        var document = new JsonObject { ["spec"] = JsonNode.Parse(spec) };
        document.Metadata()["name"] = name;
        document.Metadata().ObjectOrNew("annotations")[Node.AgentAnnotation] = name;
        return host.Client.CreateAsync(
            resource, resource.IsNamespaced ? "default" : null, JsonBytes.Of(document), WriteQuery.Default, Stop);
    }
}
