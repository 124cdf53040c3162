using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Databases.Engines;

namespace ControlPlane.Databases.Objects;

/// <summary>The names and objects that three members need beyond those of a single PostgreSQL. Pure.</summary>
/// <param name="Claim">The first member's.</param>
internal sealed record MemberObjects(string App, string Namespace, string Claim)
{
    public const int ApiPort = 8008;

    public const string ApiKey = "api-password", ReplicationKey = "replication-password";

    /// <summary>In <see cref="ConfigName"/>: the history that may start from the first member's data.</summary>
    public const string SeedKey = "seed";

    private const string RbacGroup = "rbac.authorization.k8s.io";

    // 20 seconds are Patroni's least ttl. Without failsafe_mode, a primary demotes itself while the API is down.
    private const string PatroniSettings = """
        {"ttl": 20, "loop_wait": 2, "retry_timeout": 5, "synchronous_mode": "quorum", "synchronous_mode_strict": true,
         "failsafe_mode": true, "primary_start_timeout": 20, "maximum_lag_on_failover": 1099511627776}
        """;

    public static ResourceDescriptor Roles { get; } = ResourceFacts.Of(RbacGroup, "v1", "roles");

    public static ResourceDescriptor RoleBindings { get; } = ResourceFacts.Of(RbacGroup, "v1", "rolebindings");

    public string Name => DatabaseObjects.NameOf(App, DatabaseEngine.Postgres);

    /// <summary>Of <see cref="NewAccess"/>, and of the Secret that owns those objects and the ConfigMaps.</summary>
    public string SharedName => $"{Name}-members";

    public string ConfigName => $"{Name}-config";

    public string LeaderName => $"{Name}-leader";

    public string SyncName => $"{Name}-sync";

    public string[] ConfigMapNames => [LeaderName, SyncName, $"{Name}-failover", ConfigName];

    public string SetOf(string member) => member == DatabaseMembers.First ? Name : $"{Name}-{member}";

    public string PodOf(string member) => $"{SetOf(member)}-0";

    public string ClaimOf(string member) => member == DatabaseMembers.First ? Claim : $"{Claim}.{member}";

    /// <summary>For an operation that has ended before a standby had the data.</summary>
    public string CopyWarning => "writes wait until member b or c has copied the data; see `controlplane app status`. "
        + $"For each whose node or disk is lost, run: {RebuildCommandOf("MEMBER --discard")}";

    public string RebuildCommandOf(string member) =>
        $"controlplane app db rebuild postgres {member} -a {App} -n {Namespace}";

    public JsonObject Labels() => new() { [AppLabels.App] = App, [AppLabels.Database] = DatabaseEngine.Postgres.Name };

    public JsonObject NewSecret(string apiPassword, string replicationPassword)
    {
        var secret = NewObject(Secret.Resource, SharedName);
        secret["immutable"] = true;
        secret["stringData"] = new JsonObject { [ApiKey] = apiPassword, [ReplicationKey] = replicationPassword };
        return secret;
    }

    /// <param name="model">Another member's claim, whose size and class it gets.</param>
    public JsonObject NewClaim(string member, JsonObject model)
    {
        var claim = NewObject(PersistentVolumeClaim.Resource, ClaimOf(member));
        if (member != DatabaseMembers.First) claim["metadata"]!["labels"]![DatabaseMembers.MemberLabel] = member;
        foreach (var field in (string[])["accessModes", "resources", "storageClassName"])
        {
            claim.ObjectOrNew("spec").Restore(field, model.Object("spec")!);
        }

        foreach (var name in (string[])[DatabaseAnnotations.Scripts, DatabaseAnnotations.Superuser])
        {
            claim.Metadata().ObjectOrNew("annotations").Restore(name, model.Object("metadata", "annotations") ?? []);
        }

        return claim;
    }

    public JsonObject NewConfigMap(string name)
    {
        var map = NewObject(ConfigMap.Resource, name);
        map["metadata"]!["labels"]![DatabaseMembers.ScopeLabel] = Name;
        if (name == ConfigName) map.Metadata().ObjectOrNew("annotations")["config"] = PatroniSettings;
        return map;
    }

    /// <summary>The Role has no <c>create</c>, because a new ConfigMap can commit a release.</summary>
    public IEnumerable<(ResourceDescriptor Resource, JsonObject Document)> NewAccess()
    {
        var members = $$"""{"matchLabels": {"{{DatabaseMembers.ScopeLabel}}": "{{Name}}"} }""";
        yield return Shared(Roles, $$"""
            {"rules": [{"apiGroups": [""], "resources": ["pods", "configmaps"], "verbs": ["list", "watch"]},
              {"apiGroups": [""], "resources": ["pods"], "verbs": ["patch"],
               "resourceNames": {{ListOf(DatabaseMembers.All.Select(PodOf))}} },
              {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "patch"],
               "resourceNames": {{ListOf(ConfigMapNames)}} }]}
            """);
        yield return Shared(ServiceAccount.Resource, "{}");
        yield return Shared(RoleBindings, $$"""
            {"roleRef": {"apiGroup": "{{RbacGroup}}", "kind": "Role", "name": "{{SharedName}}"},
             "subjects": [{"kind": "ServiceAccount", "name": "{{SharedName}}", "namespace": "{{Namespace}}"}]}
            """);
        yield return Shared(NetworkPolicyView.Resource, $$"""
            {"spec": {"podSelector": {{members}}, "policyTypes": ["Ingress"],
              "ingress": [{"from": [{"podSelector": {{members}} }], "ports": [{"port": {{ApiPort}} }]}]} }
            """);
        yield return Shared(PodDisruptionBudget.Resource, $$"""
            {"spec": {"selector": {{members}}, "minAvailable": 2} }
            """);

        static string ListOf(IEnumerable<string> names) => $"[\"{string.Join("\", \"", names)}\"]";
    }

    public JsonObject NewObject(ResourceDescriptor resource, string name) => new()
    {
        ["apiVersion"] = resource.Kind.ApiVersion,
        ["kind"] = resource.Kind.Kind,
        ["metadata"] = new JsonObject { ["name"] = name, ["namespace"] = Namespace, ["labels"] = Labels() },
    };

    private (ResourceDescriptor, JsonObject) Shared(ResourceDescriptor resource, string fields)
    {
        var document = NewObject(resource, SharedName);
        foreach (var (name, value) in JsonNode.Parse(fields)!.AsObject()) document[name] = value!.DeepClone();
        return (resource, document);
    }
}
