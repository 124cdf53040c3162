using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Harness;
using ControlPlane.Replica;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Http;

public sealed class ExpiredListTests
{
    private const string ConfigMaps = "/api/v1/namespaces/paged/configmaps";

    [Fact]
    public async Task A_list_expires_within_the_history_and_its_rest_can_be_listed_at_the_current_revision()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        var options = ServerFixture.Options() with { Time = time, History = TimeSpan.FromMinutes(10) };
        await using var host = await ApiServerHost.StartAsync(options, new LocalStore(), default);
        using var http = new HttpClient { BaseAddress = host.Addresses[0], Timeout = TestTimeout.Value };
        http.DefaultRequestHeaders.Authorization = new("Bearer", ServerFixture.AdminToken);
        await CreateAsync("/api/v1/namespaces", "paged");
        foreach (var name in (string[])["a", "b", "d"]) await CreateAsync(ConfigMaps, name);
        var first = await PageAsync(null, 200);
        await CreateAsync(ConfigMaps, "c");

        time.Advance(TimeSpan.FromMinutes(8));
        var second = await PageAsync(first, 200);
        Assert.Equal("d", NameIn(await PageAsync(second, 200)));

        time.Advance(TimeSpan.FromMinutes(1));
        var expired = await PageAsync(second, 410);
        var third = await PageAsync(expired, 200);
        Assert.Equal("c", NameIn(third));
        Assert.NotEqual(first.Text("metadata", "resourceVersion"), third.Text("metadata", "resourceVersion"));
        Assert.Equal("d", NameIn(await PageAsync(third, 200)));

        static string NameIn(JsonNode? page) => page.Items("items").Single().Text("metadata", "name");

        async Task CreateAsync(string path, string name) => Assert.Equal(201,
            (await ServerFixture.SendAsync(http, "POST", path, $"{{\"metadata\":{{\"name\":\"{name}\"}}}}")).Code);

        async Task<JsonNode?> PageAsync(JsonNode? previous, int expected)
        {
            var token = previous is null ? "" : $"&continue={previous.Text("metadata", "continue")}";
            var (code, page) = await ServerFixture.SendAsync(http, "GET", $"{ConfigMaps}?limit=1{token}");
            Assert.Equal(expected, code);
            return page;
        }
    }
}
