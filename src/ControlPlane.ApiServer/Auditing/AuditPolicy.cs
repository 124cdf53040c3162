using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Auditing;

/// <summary>Kubernetes' audit <c>Policy</c>: the first rule that matches a request decides what is logged.</summary>
public sealed class AuditPolicy
{
    private readonly List<AuditRule> _rules;

    private AuditPolicy(List<AuditRule> rules) => _rules = rules;

    /// <summary>Logs the metadata of everything except probes, heartbeats and the control plane's own reads.</summary>
    public static AuditPolicy Default { get; } = new(
    [
        new(AuditLevel.None) { NonResourceUrls = ["/healthz*", "/livez*", "/readyz*"] },
        new(AuditLevel.None) { Users = [Caller.Server.Name], Verbs = ["get", "list", "watch"] },
        new(AuditLevel.None) { Users = [Caller.Server.Name], Resources = [new("*", ["events", "leases"], [])] },
        new(AuditLevel.None) { UserGroups = [Caller.Nodes], Resources = [new("*", ["events", "leases"], [])] },
        new(AuditLevel.Metadata) { OmitStages = [AuditStage.RequestReceived] },
    ]);

    /// <exception cref="FormatException">The policy is invalid. The message names the field.</exception>
    public static AuditPolicy Parse(JsonNode? document)
    {
        if ((document.Text("apiVersion"), document.Text("kind")) != ("audit.k8s.io/v1", "Policy"))
        {
            throw new FormatException("expected one document with apiVersion: audit.k8s.io/v1 and kind: Policy");
        }

        var policy = new Field("", document)
            .Map("apiVersion", "kind", "metadata", "rules", "omitStages", "omitManagedFields");
        var rules = policy["rules"].List(rule => RuleOf(rule, policy));
        return rules.Count > 0 ? new(rules) : throw policy["rules"].Invalid("at least one rule");
    }

    /// <summary>Returns whether the bodies and error messages of a request can hold credentials.</summary>
    internal static bool IsSensitive(in AccessRequest request) =>
        request is { Resource: "secrets" or "tokenreviews" } or { Resource: "serviceaccounts", Subresource: "token" };

    /// <summary>Returns null if the request is not logged.</summary>
    internal AuditRule? RuleFor(Caller caller, AccessRequest request)
    {
        if (_rules.Find(one => one.Matches(caller, request)) is not { Level: > AuditLevel.None } rule) return null;
        // Unlike in Kubernetes, a catch-all rule does not log credentials.
        return IsSensitive(request) && !rule.Resources.Exists(named => named.Resources.Contains(request.ResourcePath))
            ? rule with { Level = AuditLevel.Metadata } : rule;
    }

    private static AuditRule RuleOf(Field field, Field policy)
    {
        field.Map("level", "users", "userGroups", "verbs", "resources", "namespaces", "nonResourceURLs", "omitStages",
            "omitManagedFields");
        var rule = new AuditRule(field["level"].Choice<AuditLevel>())
        {
            Users = field["users"].Strings(),
            UserGroups = field["userGroups"].Strings(),
            Verbs = field["verbs"].Strings(),
            Namespaces = field["namespaces"].Strings(),
            Resources = field["resources"].List(ResourcesOf),
            NonResourceUrls = field["nonResourceURLs"].List(url =>
                url.String() is var text and ("*" or ['/', ..]) && !text[..^1].Contains('*') ? text
                    : throw url.Invalid("a path that starts with / and has * only at its end")),
            OmitStages = [.. StagesOf(policy), .. StagesOf(field)],
            OmitManagedFields = field["omitManagedFields"].Bool() ?? policy["omitManagedFields"].Bool() ?? false,
        };
        return rule.NonResourceUrls.Count == 0 || rule.Resources.Count + rule.Namespaces.Count == 0 ? rule
            : throw field["nonResourceURLs"].Invalid("them in a rule without resources and namespaces");

        static List<AuditStage> StagesOf(Field owner) => owner["omitStages"].List(stage => stage.Choice<AuditStage>());
    }

    private static AuditedResources ResourcesOf(Field field)
    {
        var group = field.Map("group", "resources", "resourceNames")["group"];
        var resources = new AuditedResources(
            group.Node is null ? "" : group.String(), field["resources"].Strings(), field["resourceNames"].Strings());
        if (resources.Group.Contains('/')) throw group.Invalid("an API group without its version, such as apps");
        return resources.ResourceNames.Count == 0 || resources.Resources.Count > 0 ? resources
            : throw field["resources"].Invalid("at least one resource, because resourceNames is set");
    }

    // A misspelled field would widen its rule, so the policy is read strictly.
    private sealed record Field(string Path, JsonNode? Node)
    {
        public Field this[string name] => new($"{Path}.{name}".TrimStart('.'), Node.At(name));

        public FormatException Invalid(string expected) => new($"{Path}: {Fields.Show(Node)}: expected {expected}");

        public Field Map(params string[] names)
        {
            if (Node is not JsonObject map) throw Invalid("a map");
            if (map.Select(member => member.Key).Except(names).FirstOrDefault() is not { } unknown) return this;
            throw new FormatException($"{this[unknown].Path}: unknown field; use {string.Join(", ", names)}");
        }

        public List<T> List<T>(Func<Field, T> read) => Node switch
        {
            null => [],
            JsonArray items => [.. items.Select((item, index) => read(new($"{Path}[{index}]", item)))],
            _ => throw Invalid("a list"),
        };

        public string String() => Node.TextOrNull() ?? throw Invalid("a string");

        public List<string> Strings() => List(item => item.String());

        public bool? Bool() => Node is null ? null : Node.Flag() ?? throw Invalid("true or false");

        public T Choice<T>() where T : struct, Enum => Enum.GetNames<T>().Contains(Node.Text())
            ? Enum.Parse<T>(Node.Text()) : throw Invalid($"one of {string.Join(", ", Enum.GetNames<T>())}");
    }
}
