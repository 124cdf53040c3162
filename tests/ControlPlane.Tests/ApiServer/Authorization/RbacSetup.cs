using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Tests.ApiServer.Writes;
using Microsoft.AspNetCore.SignalR.Client;

namespace ControlPlane.Tests.ApiServer.Authorization;

/// <summary>Creates roles and bindings, and clients of the users that they apply to.</summary>
internal static class RbacSetup
{
    public static string PathOf(string kind, string? @namespace, string? name = null) =>
        RbacResources.OfKind(kind).Path(@namespace, name);

    /// <summary>Converts the members of a YAML flow mapping to JSON.</summary>
    public static string Json(string members) => TestPipeline.Parse(members).ToJsonString();

    /// <summary>Returns a client that acts as a user, by impersonation.</summary>
    public static HttpClient As(this ServerFixture server, string user, string token = ServerFixture.AdminToken)
    {
        var client = server.Client(token);
        client.DefaultRequestHeaders.Add("Impersonate-User", user);
        return client;
    }

    public static HubConnection HubAs(this ServerFixture server, string user) => new HubConnectionBuilder()
        .WithUrl(new Uri(server.Address, "/hubs/watch"), options =>
        {
            options.Headers["Authorization"] = $"Bearer {ServerFixture.AdminToken}";
            options.Headers["Impersonate-User"] = user;
        }).Build();

    /// <summary>Gives a user rules in a namespace or, for null, in the cluster.</summary>
    /// <returns>The path of the binding.</returns>
    public static async Task<string> GrantAsync(
        this ServerFixture server, string user, string? @namespace, params string[] rules)
    {
        var kind = @namespace is null ? "ClusterRole" : "Role";
        var role = await server.CreateAsync(
            kind, @namespace, $"rules: [{string.Join(", ", rules.Select(rule => $"{{{rule}}}"))}]");
        return await server.BindAsync(user, @namespace, kind, role);
    }

    /// <returns>The path of the binding.</returns>
    public static async Task<string> BindAsync(
        this ServerFixture server, string user, string? @namespace, string roleKind, string role)
    {
        var kind = @namespace is null ? "ClusterRoleBinding" : "RoleBinding";
        var members = $"roleRef: {{kind: {roleKind}, name: '{role}'}}, subjects: [{{kind: User, name: {user}}}]";
        return PathOf(kind, @namespace, await server.CreateAsync(kind, @namespace, members));
    }

    public static async Task<int> CodeAsync(
        this HttpClient client, string method, string path, string? members = null) =>
        (await client.ResponseAsync(method, path, members)).Code;

    /// <param name="members">The body as the members of a YAML flow mapping. A PATCH is a merge patch.</param>
    public static Task<(int Code, JsonNode? Response)> ResponseAsync(
        this HttpClient client, string method, string path, string? members = null) =>
        ServerFixture.SendAsync(
            client, method, path, members is null ? null : Json(members),
            method == "PATCH" ? "application/merge-patch+json" : "application/json");

    private static async Task<string> CreateAsync(
        this ServerFixture server, string kind, string? @namespace, string members)
    {
        var (code, response) = await server.Admin.ResponseAsync(
            "POST", PathOf(kind, @namespace), $"metadata: {{generateName: test-}}, {members}");
        Assert.True(code == 201, response?.ToJsonString());
        return response!["metadata"]!["name"]!.ToString();
    }
}
