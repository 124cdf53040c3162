using System.Text.Json.Nodes;

namespace ControlPlane.Cli.Access;

/// <summary>A row of <c>user list</c>.</summary>
/// <param name="Roles">A namespace is null for all of them.</param>
/// <param name="Expires">Null if an earlier release added the user.</param>
internal sealed record ListedUser(string Name, string Added, (string Name, string? Namespace)[] Roles, string? Expires)
{
    public string[] ToCells()
    {
        var roles = Roles.Select(role => $"{role.Name} in {role.Namespace ?? "all namespaces"}");
        return [Name, Added, string.Join(", ", roles.DefaultIfEmpty("<none>")), Expires ?? "<unknown>"];
    }

    public JsonObject ToJson() => new()
    {
        ["name"] = Name,
        ["added"] = Added,
        ["roles"] = new JsonArray(
            [.. Roles.Select(role => new JsonObject { ["name"] = role.Name, ["namespace"] = role.Namespace })]),
        ["expires"] = Expires,
    };
}
