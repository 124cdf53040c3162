using ControlPlane.Tests.ApiServer;
using ControlPlane.Tests.ApiServer.Authorization;

namespace ControlPlane.Tests.Agent.History;

public sealed class LogHistoryRouteTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Theory]
    [InlineData("[pods/log]", "namespace=OWN", 200)]
    [InlineData("[pods]", "namespace=OWN", 403)]
    [InlineData("[pods/log], resourceNames: [p]", "namespace=OWN", 403)]
    [InlineData("[pods/log]", "namespace=default", 403)]
    [InlineData("[pods/log]", "", 403)]
    [InlineData("[pods/log]", "namespace=OWN&tailLines=-1", 400)]
    [InlineData("[pods/log]", "namespace=OWN&untilTime=yesterday", 400)]
    [InlineData("[pods/log]", "namespace=OWN&grep=LONG", 400)]
    public async Task A_read_needs_pods_log_in_the_namespace_and_a_valid_query(string granted, string query, int code)
    {
        var own = await server.NewNamespaceAsync();
        await server.GrantAsync("ann", own, $"apiGroups: [''], resources: {granted}, verbs: [get]");
        using var ann = server.As("ann");
        query = query.Replace("OWN", own).Replace("LONG", new string('x', 501));
        Assert.Equal(code, await ann.CodeAsync("GET", $"{HistoryQuery.Path}?{query}"));
    }
}
