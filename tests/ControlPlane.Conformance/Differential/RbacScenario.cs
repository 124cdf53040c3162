using System.Text.Json.Nodes;

namespace ControlPlane.Conformance.Differential;

/// <summary>
/// Random roles, bindings and requests over a small vocabulary, so that they often match. All names of roles and
/// subjects contain the seed, so scenarios do not affect each other.
/// </summary>
internal sealed class RbacScenario(int seed)
{
    public const string Group = "rbac.authorization.k8s.io";

    public static readonly string[] Namespaces = ["rbac-a", "rbac-b"];

    private static readonly string[] Verbs = ["get", "list", "watch", "create", "patch", "delete", "deletecollection"];
    private static readonly string[] Names = ["x", "y", "rbac-a"];
    private static readonly string[] Paths = ["/metrics", "/logs", "/logs/", "/logs/a", "/logsa"];

    private static readonly (string Group, string Resource, string Subresource, bool IsNamespaced)[] Targets =
    [
        ("", "pods", "", true), ("", "pods", "status", true), ("", "secrets", "", true), ("", "nodes", "", false),
        ("", "namespaces", "", false), ("", "namespaces", "status", false), ("apps", "deployments", "", true),
        ("apps", "deployments", "scale", true), ("apps", "deployments", "status", true),
    ];

    private static readonly string[] ResourcePatterns =
    [
        "*", "*", "*", "pods", "pods/status", "pods/*", "*/status", "*/*", "secrets", "nodes", "namespaces",
        "deployments", "deployments/scale", "roles", "clusterroles",
    ];

    private readonly Random _random = new(seed);

    /// <summary>Returns the roles and bindings to store. Some bindings refer to roles that do not exist.</summary>
    public IEnumerable<JsonObject> Objects() =>
    [
        Role($"r{seed}-0", null), Role($"r{seed}-1", null), Role($"r{seed}-0", Namespaces[0]),
        .. Enumerable.Range(0, 4).Select(index => Binding($"b{seed}-{index}", NextScope())),
    ];

    /// <summary>Returns a role or a binding for a user to create.</summary>
    public JsonObject NextGrant() => OneIn(2) ? Binding("new", NextScope()) : Role("new", NextScope(), 1);

    public Subject NextUser() => new(
        OneIn(3) ? $"system:serviceaccount:{Pick(Namespaces)}:s{seed}" : Pick($"u{seed}", $"u{seed}", $"g{seed}"),
        OneIn(3) ? "other" : Pick($"g{seed}", $"g{seed}", $"u{seed}"));

    public JsonObject NextReview()
    {
        var user = NextUser();
        var (group, resource, subresource, _) = Pick(Targets);
        var spec = new JsonObject { ["user"] = user.Name, ["groups"] = List(user.Group) };
        if (OneIn(5))
        {
            spec["nonResourceAttributes"] = new JsonObject { ["verb"] = Pick("get", "post"), ["path"] = Pick(Paths) };
        }
        else
        {
            spec["resourceAttributes"] = new JsonObject
            {
                ["verb"] = Pick([.. Verbs, "*"]),
                ["group"] = OneIn(10) ? "*" : group,
                ["resource"] = OneIn(10) ? "*" : resource,
                ["subresource"] = subresource,
                ["namespace"] = NextScope() ?? "",
                ["name"] = Pick([.. Names, "", ""]),
            };
        }

        return new() { ["spec"] = spec };
    }

    /// <summary>Returns a request that changes nothing.</summary>
    public (HttpMethod Method, string Path) NextRequest()
    {
        var (group, resource, subresource, isNamespaced) = Pick(Targets);
        var root = group.Length == 0 ? "/api/v1" : $"/apis/{group}/v1";
        var collection = $"{root}{(isNamespaced ? $"/namespaces/{Pick(Namespaces)}" : "")}/{resource}";
        var item = $"{collection}/{Pick(Names)}{(subresource.Length == 0 ? "" : "/")}{subresource}";
        var selector = $"fieldSelector=metadata.name{Pick("=", "==", "!=")}{Pick(Names)}";
        return _random.Next(subresource.Length == 0 ? 8 : 2) switch
        {
            0 => (HttpMethod.Get, item),
            1 => (HttpMethod.Patch, $"{item}?dryRun=All"),
            2 => (HttpMethod.Delete, $"{item}?dryRun=All"),
            3 => (HttpMethod.Get, $"{root}/{resource}?limit=1"),
            4 => (HttpMethod.Get, $"{collection}?limit=1"),
            5 => (HttpMethod.Get, $"{collection}?{selector}"),
            6 => (HttpMethod.Delete, $"{collection}?dryRun=All&fieldSelector=metadata.name=x"),
            _ => (HttpMethod.Put, $"{item}?dryRun=All"),
        };
    }

    private static JsonArray List(params IEnumerable<string> values) => [.. values.Select(value => (JsonNode)value)];

    private static JsonObject Document(string kind, string name, string? @namespace) => new()
    {
        ["apiVersion"] = $"{Group}/v1",
        ["kind"] = @namespace is null ? $"Cluster{kind}" : kind,
        ["metadata"] = new JsonObject { ["name"] = name, ["namespace"] = @namespace },
    };

    private JsonObject Role(string name, string? @namespace, int ruleCount = 3)
    {
        var role = Document("Role", name, @namespace);
        role["rules"] = new JsonArray([.. Enumerable.Range(0, ruleCount).Select(_ => Rule(@namespace is null))]);
        return role;
    }

    private JsonObject Rule(bool isClusterWide) => isClusterWide && OneIn(5)
        ? new() { ["verbs"] = Some("get", "post", "*"), ["nonResourceURLs"] = Some([.. Paths, "*", "/logs/*", "/l*"]) }
        : new()
        {
            ["verbs"] = Some([.. Verbs, "update", "*", "*", "*", "bind", "escalate"]),
            ["apiGroups"] = Some("", "", "apps", "*", Group),
            ["resources"] = Some(ResourcePatterns),
            ["resourceNames"] = OneIn(3) ? Some([.. Names, "*", "", $"r{seed}-0"]) : null,
        };

    private JsonObject Binding(string name, string? @namespace)
    {
        var binding = Document("RoleBinding", name, @namespace);
        binding["roleRef"] = new JsonObject
        {
            ["kind"] = @namespace is not null && OneIn(3) ? "Role" : "ClusterRole",
            ["name"] = $"r{seed}-{_random.Next(2)}",
        };
        binding["subjects"] = new JsonArray(NextSubject(@namespace), NextSubject(@namespace));
        return binding;
    }

    private JsonObject NextSubject(string? bindingNamespace) => _random.Next(3) switch
    {
        0 => new() { ["kind"] = "User", ["name"] = $"u{seed}" },
        1 => new() { ["kind"] = "Group", ["name"] = $"g{seed}" },
        _ => new()
        {
            ["kind"] = "ServiceAccount",
            ["name"] = $"s{seed}",
            ["namespace"] = bindingNamespace is not null && OneIn(2) ? null : Pick(Namespaces),
        },
    };

    private string? NextScope() => OneIn(3) ? null : Pick(Namespaces);

    private bool OneIn(int count) => _random.Next(count) == 0;

    private T Pick<T>(params T[] values) => values[_random.Next(values.Length)];

    private JsonArray Some(params string[] values) => List(_random.GetItems(values, _random.Next(1, 4)));

    public sealed record Subject(string Name, string Group)
    {
        public (string, string)[] Headers => [("Impersonate-User", Name), ("Impersonate-Group", Group)];
    }
}
