using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.ApiServer.Admission.PodSecurity;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.Server.Migrations;

/// <summary>Gives the level <c>baseline</c> to the namespaces in which people can already run pods (ADR 268).</summary>
internal static class BindingLevelMigration
{
    /// <summary>The kinds that <see cref="FindNamespaces"/> reads.</summary>
    public static ResourceDescriptor[] Kinds { get; } =
    [
        Namespace.Resource, RbacResources.OfKind("RoleBinding"), RbacResources.OfKind("Role"),
        RbacResources.OfKind("ClusterRole"),
    ];

    public static async Task RunAsync(MigrationContext context, CancellationToken stop)
    {
        var lists = new Dictionary<ResourceDescriptor, IEnumerable<ResourceObject>>();
        foreach (var kind in Kinds) lists[kind] = (await context.Client.ListAsync(kind, ListQuery.All, stop)).Items;
        foreach (var one in FindNamespaces(kind => lists[kind]))
        {
            // A conflict repeats the migration, so that a level that was set meanwhile stays.
            var patch = new JsonObject();
            patch.Metadata()["resourceVersion"] = $"{one.ResourceVersion}";
            patch.Metadata().ObjectOrNew("labels")[PodGrants.Label] = "baseline";
            await context.Client.MergePatchAsync(one.Key, patch, stop).OrNullIfNotFound();
        }
    }

    /// <summary>Returns the namespaces without a level that have such a binding.</summary>
    public static IEnumerable<ResourceObject> FindNamespaces(Func<ResourceDescriptor, IEnumerable<ResourceObject>> list)
    {
        var roles = list(RbacResources.OfKind("Role")).Concat(list(RbacResources.OfKind("ClusterRole")))
            .Where(role => PodGrants.RunsPods(PolicyRules.Of(role.ToDocument()), role.Namespace))
            .Select(role => (role.Namespace ?? "", role.Name)).ToHashSet();
        var granted = (
            from item in list(RbacResources.OfKind("RoleBinding"))
            let binding = item.ToDocument()
            let scope = binding.Text("roleRef", "kind") == "Role" ? item.Namespace ?? "" : ""
            where roles.Contains((scope, binding.Text("roleRef", "name"))) && PodGrants.PeopleIn(binding).Any()
            select item.Namespace
        ).ToHashSet();
        return list(Namespace.Resource).Where(one =>
            granted.Contains(one.Name) && one.ToDocument().Text("metadata", "labels", PodGrants.Label) == "");
    }
}
