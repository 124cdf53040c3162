using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Plugin;

namespace ControlPlane.PluginHosting;

/// <summary>One rule of a plug-in's ClusterRole.</summary>
/// <param name="Names">The objects that it is limited to. Empty means all.</param>
internal sealed record PluginRule(
    string Group, string Resource, ImmutableArray<string> Verbs, ImmutableArray<string> Names)
{
    public JsonObject ToDocument()
    {
        var rule = new JsonObject { ["apiGroups"] = new JsonArray(Group), ["resources"] = new JsonArray(Resource) };
        rule.SetTexts("verbs", Verbs);
        if (!Names.IsEmpty) rule.SetTexts("resourceNames", Names);
        return rule;
    }
}

/// <summary>The kinds that a plug-in declared when it was added, from which its rights are derived (ADR 43).</summary>
/// <param name="Document">See <see cref="PluginProtocol.DeclarationMark"/>. Must not be modified.</param>
internal sealed record PluginDeclaration(JsonObject Document)
{
    private static readonly string[] Read = ["get", "list", "watch"];
    private static readonly string[] Change = ["get", "update", "patch"];
    private static readonly string[] AllVerbs = [.. Read, "create", "update", "patch", "delete"];

    /// <summary>The roles to which a plug-in can open its kinds.</summary>
    public static ImmutableArray<string> WriterRoles { get; } = ["edit", "admin"];

    /// <summary>Returns the name of the Secret with the key that encrypts a plug-in's call results.</summary>
    public static string KeySecretOf(string plugin) => $"plugin-key.{plugin}";

    /// <summary>The schema of each CRD by its name.</summary>
    public JsonObject? Schemas => Document.Object("schemas");

    /// <summary>Returns the qualified resource names in one of the lists, such as <c>owns</c>.</summary>
    public IEnumerable<string> NamesIn(string list) => list == "defines" ? Document.Texts(list)
        : Document.Items(list).Select(kind => $"{kind.Text("resource")}.{kind.Text("group")}".TrimEnd('.'));

    /// <summary>Returns the kinds that it defines, and lets the users of a role write.</summary>
    public List<string> WritableBy(string role) =>
        NamesIn("defines").Where(name => Document.Text("writers", name) == role).ToList();

    /// <summary>Returns the rules that the plug-in needs, which apply in all namespaces.</summary>
    public ImmutableArray<PluginRule> RulesFor(string plugin)
    {
        var grants = new List<(string Group, string Resource, string[] Verbs)>();
        Grant("reconciles", "", [.. Read, .. Change]);
        Grant("reconciles", "status", Change);
        Grant("reconciles", "finalizers", ["update"]);
        Grant("owns", "", AllVerbs);
        Grant("owns", "status", Change);
        Grant("owns", "scale", Change);
        Grant("watches", "", Read);
        if (NamesIn("owns").Contains("frameworks.controlplane.dev"))
        {
            grants.Add(("controlplane.dev", "offers/response", ["create"]));
        }

        grants.Add(("", "events", ["get", "create", "patch"]));
        const string Extensions = "apiextensions.k8s.io", Definitions = "customresourcedefinitions";
        var defined = Document.Texts("defines");
        // RBAC cannot limit a create to a name.
        grants.Add((Extensions, Definitions, defined.Count > 0 ? [.. Read, "create"] : Read));
        var rules = grants.GroupBy(grant => (grant.Group, grant.Resource)).Select(same => new PluginRule(
            same.Key.Group, same.Key.Resource,
            [.. AllVerbs.Where(verb => same.Any(grant => grant.Verbs.Contains(verb)))], [])).ToList();
        if (defined.Count > 0) rules.Add(new(Extensions, Definitions, ["update", "patch"], [.. defined]));
        rules.AddRange(Document.Items("needs").DistinctBy(need => need.ToJsonString()).Select(need =>
            new PluginRule(need.Text("group"), need.Text("resource"), [need.Text("verb")], [.. need.Texts("names")])));
        rules.Add(new("", "secrets", ["get"], [KeySecretOf(plugin)]));
        // The addresses of the servers, from each of which it receives reviews.
        if (Document.Count("validates") > 0) rules.Add(new("", "endpoints", ["get"], ["kubernetes"]));
        return [.. rules];

        void Grant(string list, string subresource, string[] verbs)
        {
            foreach (var kind in Document.Items(list))
            {
                var group = kind.Text("group");
                var plural = kind.Text("resource");
                // The subresources of a custom kind are unknown until its CRD is installed.
                var isAbsent = subresource is "status" or "scale"
                    && KindTable.Served.TryFind(group, kind.Text("version"), plural, out var builtIn)
                    && !builtIn.HasSubresource(subresource);
                if (!isAbsent) grants.Add((group, $"{plural}/{subresource}".TrimEnd('/'), verbs));
            }
        }
    }
}
