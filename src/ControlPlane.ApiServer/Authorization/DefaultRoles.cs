using System.Text.Json.Nodes;
using ControlPlane.Api.Selectors;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// The roles and bindings that every cluster has. Those in <c>default-roles.json</c> are data read from kube-apiserver
/// 1.34, except for the <c>controlplane:</c> roles. Pure.
/// </summary>
internal static class DefaultRoles
{
    private const string AutoUpdate = "rbac.authorization.kubernetes.io/autoupdate";

    /// <summary>Returns new documents, without UIDs and timestamps.</summary>
    public static List<JsonObject> Load()
    {
        using var stream = typeof(DefaultRoles).Assembly.GetManifestResourceStream("default-roles.json");
        Invariant.That(stream is not null);
        var all = JsonNode.Parse(stream).Items().ToList();
        foreach (var document in all)
        {
            document["apiVersion"] = $"{RbacResources.Group}/v1";
            document.Metadata().ObjectOrNew("labels")["kubernetes.io/bootstrapping"] = "rbac-defaults";
            document.Metadata().ObjectOrNew("annotations")[AutoUpdate] = "true";
        }

        // Pre-aggregate, so that these roles work before the controller has run. Each includes the previous one.
        foreach (var name in (ReadOnlySpan<string>)["view", "edit", "admin"])
        {
            var role = all.First(document => NameOf(document) == name);
            var selector = LabelSelector.FromDocument(role.Items("aggregationRule", "clusterRoleSelectors").Single());
            var rules = all.Where(selector.Matches).OrderBy(NameOf, StringComparer.Ordinal)
                .SelectMany(source => PolicyRules.Of(source)).Distinct();
            role["rules"] = new JsonArray([.. rules.Select(rule => rule.ToDocument())]);
        }

        return all;
    }

    /// <summary>
    /// Adds what a stored object lacks of its default, and keeps what an administrator added. Objects whose
    /// <c>autoupdate</c> annotation is <c>false</c> are left alone.
    /// </summary>
    /// <returns>Whether <paramref name="stored"/> was changed.</returns>
    public static bool Reconcile(JsonObject stored, JsonObject wanted)
    {
        if (stored.Text("metadata", "annotations", AutoUpdate) == "false") return false;
        var original = stored.DeepClone();
        foreach (var (key, value) in wanted.Object("metadata", "labels") ?? [])
        {
            stored.Metadata().ObjectOrNew("labels").Default(key, value!.DeepClone());
        }

        if (!JsonNode.DeepEquals(stored["roleRef"], wanted["roleRef"]))
        {
            // The stored subjects were chosen for another role.
            stored.Remove("subjects");
            stored["roleRef"] = wanted["roleRef"]?.DeepClone();
        }

        AddMissing(stored, "subjects", wanted.Items("subjects"));
        if (wanted.Object("aggregationRule") is { } aggregation)
        {
            const string Selectors = "clusterRoleSelectors";
            AddMissing(stored.ObjectOrNew("aggregationRule"), Selectors, aggregation.Items(Selectors));
        }
        else
        {
            // Otherwise the aggregation controller would overwrite the rules.
            stored.Remove("aggregationRule");
            var held = PolicyRules.Of(stored);
            var missing = PolicyRules.Of(wanted).Where(rule => !held.Contains(rule) && held.Missing(rule).Any());
            AddMissing(stored, "rules", missing.Select(rule => rule.ToDocument()));
        }

        return !JsonNode.DeepEquals(original, stored);
    }

    private static string NameOf(JsonObject document) => document.Text("metadata", "name");

    private static void AddMissing(JsonObject parent, string field, IEnumerable<JsonObject> items)
    {
        foreach (var item in items)
        {
            if (parent[field] is not JsonArray list) parent[field] = list = [];
            if (!list.Any(present => JsonNode.DeepEquals(present, item))) list.Add(item.DeepClone());
        }
    }
}
