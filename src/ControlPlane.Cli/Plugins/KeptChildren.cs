using ControlPlane.Api.Control;
using ControlPlane.Controllers.Runtime.Plugins;
using ControlPlane.PluginHosting;

namespace ControlPlane.Cli.Plugins;

/// <summary>Finds the children that a plug-in may have declared, but will neither update nor delete.</summary>
/// <param name="find">Resolves a qualified resource name, or returns null if it is not served.</param>
internal sealed class KeptChildren(IResourceClient client, Func<string, Task<ResourceDescriptor?>> find)
{
    /// <summary>Returns one line per child, with the reason. It looks at the kinds that any revision owns.</summary>
    /// <param name="droppedKindsOnly">Whether to skip the kinds that the current revision owns.</param>
    public async Task<List<string>> ListAsync(
        PluginArchive plugin, bool droppedKindsOnly, CancellationToken cancellationToken)
    {
        var lines = new List<string>();
        if (plugin.Current.Declaration is not { } current) return lines;
        var owners = new HashSet<(string Group, string Kind)>();
        foreach (var name in NamesIn(plugin, "reconciles"))
        {
            if (await find(name) is { } owner) owners.Add((owner.Group, owner.Kind.Kind));
        }

        var heads = new ListQuery(PluginArchive.Namespace, PluginArchive.Label, $"type={PluginArchive.HeadType}");
        var installed = (await client.ListAsync(plugin.Head.Resource, heads, cancellationToken)).Items
            .Select(PluginArchive.Of).OfType<PluginArchive>().ToList();
        foreach (var name in NamesIn(plugin, "owns"))
        {
            var isOwned = current.NamesIn("owns").Contains(name);
            if (isOwned && droppedKindsOnly) continue;
            if (await find(name) is not { } kind) continue;
            var active = installed.Where(one => one.Current.Declaration?.NamesIn("owns").Contains(name) == true)
                .SelectMany(AnnotationsOf).ToHashSet();
            try
            {
                foreach (var child in (await client.ListAsync(kind, new(), cancellationToken)).Items)
                {
                    if (ReasonToKeep(child, owners, active, isOwned) is not { } reason) continue;
                    lines.Add($"{PluginObjects.LabelOf(child)}: {reason}");
                }
            }
            catch (ApiException denied) when (denied.Status.Code == 403)
            {
                lines.Add($"{name}: unknown, because you may not list them in all namespaces");
            }
        }

        return lines;
    }

    private static IEnumerable<string> NamesIn(PluginArchive plugin, string list) =>
        plugin.Revisions.SelectMany(revision => revision.Declaration?.NamesIn(list) ?? []).Distinct();

    private static IEnumerable<string> AnnotationsOf(PluginArchive plugin) =>
        from name in plugin.Current.Declaration?.Document.Texts("reconcilers") ?? []
        select ChildAnnotations.Of(PluginContext.SlugOf($"{plugin.Name}.{name}"));

    private static string? ReasonToKeep(
        ResourceObject item, HashSet<(string, string)> owners, HashSet<string> active, bool isOwned)
    {
        if (!item.MayHaveOwners) return null;
        var child = item.ToDocument();
        var owner = child.Items("metadata", "ownerReferences").FirstOrDefault(one => one.Flag("controller") == true);
        var ownerKind = GroupVersionKind.From(owner.Text("apiVersion"), owner.Text("kind"));
        var annotations = ChildAnnotations.On(child);
        if (!owners.Contains((ownerKind.Group, ownerKind.Kind)) || annotations.Count == 0) return null;
        if (annotations.Exists(active.Contains)) return null;
        if (ChildAnnotations.ReconcilerOf(annotations[0]) is not { } reconciler)
        {
            return "declared by a build of release 0.3 or earlier, of this plug-in or another";
        }

        return $"declared by {reconciler}, which {(isOwned ? "is not installed" : "no longer owns this kind")}";
    }
}
