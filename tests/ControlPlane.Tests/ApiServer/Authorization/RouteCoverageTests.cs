using System.Reflection;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Clients;
using ControlPlane.ApiServer.Live;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Client;

namespace ControlPlane.Tests.ApiServer.Authorization;

/// <summary>
/// Every entrance rejects a user without the permission. The cases are derived from discovery and by reflection, so a
/// new route is tested without being listed. The dashboard has its own such test.
/// </summary>
public sealed class RouteCoverageTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private static readonly string[] Methods = ["GET", "POST", "PUT", "PATCH", "DELETE"];

    [Fact]
    public async Task Every_discovered_resource_rejects_every_method()
    {
        using var joe = server.Client(ServerFixture.NobodyToken);
        var groups = (await joe.ResponseAsync("GET", "/apis")).Response.Items("groups");
        var roots = groups.SelectMany(group => group.Items("versions")).Select(one => $"/apis/{one["groupVersion"]}");
        var allowed = new List<string>();
        var count = 0;
        foreach (var root in roots.Append("/api/v1"))
        {
            var resources = (await joe.ResponseAsync("GET", root)).Response.Items("resources");
            foreach (var (method, path) in resources.SelectMany(resource => RequestsFor(root, resource)))
            {
                count++;
                if (await joe.CodeAsync(method, path) != 403) allowed.Add($"{method} {path.Split('/')[^1]}");
            }
        }

        Assert.True(count > 900, $"only {count} requests");
        Assert.Equal(
            ["POST selfsubjectaccessreviews", "POST selfsubjectreviews", "POST selfsubjectrulesreviews"],
            allowed.Where(request => request != "POST x").Order());
        // A POST to a named review is authorized like one to its collection, and then fails with 405.
        Assert.Equal(3, allowed.Count(request => request == "POST x"));
    }

    [Fact]
    public async Task A_role_for_all_non_resource_URLs_opens_none_of_our_own_routes()
    {
        await server.GrantAsync("monitor", null, "nonResourceURLs: ['*'], verbs: ['*']");
        using var monitor = server.As("monitor");
        var constants = new[] { typeof(PodReports).Assembly, typeof(ServerRoutes).Assembly }
            .SelectMany(assembly => assembly.GetTypes())
            .SelectMany(type => type.GetFields(BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic))
            .Where(field => field.IsLiteral && field.FieldType == typeof(string))
            .Select(field => (string)field.GetRawConstantValue()!)
            .Where(text => text.StartsWith(ServerRoutes.Root, StringComparison.Ordinal)).ToList();
        Assert.Contains(PodReports.Path, constants);
        string[] others = ["members", "members/a", "members/a/promote", "move-leader", "snapshot", "added-later"];
        var paths = constants.Concat(others.Select(name => ServerRoutes.Root + name)).Distinct().ToList();
        var allowed = new List<string>();
        foreach (var path in paths.Concat(paths.Select(path => path.ToUpperInvariant())))
        {
            foreach (var method in Methods)
            {
                if (await monitor.CodeAsync(method, path) is not (403 or 405)) allowed.Add($"{method} {path}");
            }
        }

        // A link gives no more than the user's own permissions.
        allowed.Remove($"POST {ServerRoutes.DashboardLinks}");

        // Neither do the problems, which are filtered by them.
        allowed.Remove($"GET {ServerRoutes.Problems}");

        // It only calculates with its input.
        allowed.Remove($"POST {SlotRange.Route}");

        // Any user may ask whether CI tokens are supported. Getting one needs permissions in the body's namespace.
        allowed.Remove($"GET {CiIdentity.TokensPath}");
        allowed.Remove($"POST {CiIdentity.TokensPath}");
        var request = await ServerFixture.SendAsync(
            monitor, "POST", CiIdentity.TokensPath, """{"namespace":"default","app":"a","lifetimeSeconds":600}""");
        Assert.Equal(403, request.Code);
        Assert.Equal(["GET /controlplane/v1/members"], allowed);
        Assert.Equal(200, await monitor.CodeAsync("GET", "/metrics"));
    }

    [Theory]
    [InlineData(ServerFixture.NobodyToken, "GET", "/metrics")]
    [InlineData(ServerFixture.NobodyToken, "GET", "/controlplane/v1/members")]
    [InlineData(ServerFixture.NobodyToken, "GET", "/hubs/events?kind=Pod")]
    [InlineData(ServerFixture.NodeToken, "POST", ServerRoutes.DashboardLinks)]
    [InlineData(ServerFixture.NodeToken, "GET", ServerRoutes.Problems)]
    [InlineData(ServerFixture.NobodyToken, "GET", ServerRoutes.Problems + "?namespace=default")]
    public async Task The_remaining_routes_need_a_permission(string token, string method, string path)
    {
        using var client = server.Client(token);
        Assert.Equal(403, await client.CodeAsync(method, path));
    }

    [Fact]
    public async Task Every_hub_method_rejects_a_user_without_roles()
    {
        await using var hub = server.HubAs("nobody");
        await hub.StartAsync();
        var methods = typeof(LiveHub)
            .GetMethods(BindingFlags.Public | BindingFlags.Instance | BindingFlags.DeclaredOnly);
        Assert.NotEmpty(methods);
        foreach (var method in methods)
        {
            var name = method.Name is "Logs" or "Problems" ? "x" : null;
            var kind = method.Name is "Scheduling" ? null : "Pod";
            var request = new { kind, @namespace = "default", name };
            var error = await Assert.ThrowsAsync<HubException>(
                () => hub.StreamAsync<object>(method.Name, request).FirstAsync().AsTask());
            Assert.Contains("is forbidden: User \"nobody\" cannot", error.Message);
        }
    }

    [Fact]
    public async Task Every_request_of_an_in_process_client_is_authorized_as_its_user()
    {
        var client = server.Host.Client.For(new("nobody", [Caller.Authenticated]));
        var methods = typeof(InProcessClient).GetMethods()
            .Where(method => method.Name.EndsWith("Async", StringComparison.Ordinal)).ToList();
        Assert.NotEmpty(methods);
        foreach (var method in methods)
        {
            var result = method.Invoke(client, [.. method.GetParameters().Select(one => Argument(one.ParameterType))]);
            var error = await Assert.ThrowsAsync<ApiException>(
                () => result as Task ?? ((IAsyncEnumerable<WatchEvent>)result!).FirstAsync().AsTask());
            Assert.Equal(403, error.Status.Code);
        }

        static object? Argument(Type type) =>
            type == typeof(ResourceKey) ? new ResourceKey(Pod.Resource, "default", "x")
            : type == typeof(ResourceDescriptor) ? Pod.Resource
            : type == typeof(ListQuery) ? ListQuery.All
            : null;
    }

    private static IEnumerable<(string Method, string Path)> RequestsFor(string root, JsonObject resource)
    {
        var scope = resource.Flag("namespaced") == true ? "/namespaces/default" : "";
        if (resource.Text("name").Split('/') is [var parent, var subresource])
        {
            return Methods.Select(method => (method, $"{root}{scope}/{parent}/x/{subresource}"));
        }

        var plural = resource.Text("name");
        var collection = $"{root}{scope}/{resource.Text("name")}";
        return Methods.SelectMany(method => new[] { (method, collection), (method, $"{collection}/x") })
            .Concat([("GET", $"{root}/{plural}"), ("GET", $"{collection}?watch=1"), ("GET", $"{root}/watch/{plural}")]);
    }
}
