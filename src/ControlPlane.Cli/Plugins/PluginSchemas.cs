using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.PluginHosting;

namespace ControlPlane.Cli.Plugins;

/// <summary>Compares the schemas of a plug-in's revision with the CRDs and objects in the cluster.</summary>
internal sealed class PluginSchemas(IResourceClient client, string plugin)
{
    /// <summary>Returns one line per stored object that the revision's schemas would harm.</summary>
    public async Task<List<string>> HarmOfAsync(PluginDeclaration declaration, CancellationToken cancellationToken)
    {
        var lines = new List<string>();
        foreach (var definition in await InstalledAsync(cancellationToken))
        {
            if (declaration.Schemas.Object(definition.Name) is not { } after) continue;
            var before = SchemaChange.SchemaOf(definition.ToDocument());
            if (JsonNode.DeepEquals(before, after)) continue;
            var change = new SchemaChange(before, after);
            foreach (var item in await ObjectsOfAsync(definition, cancellationToken))
            {
                var harm = change.HarmTo(item.ToDocument());
                if (harm.Count > 0) lines.Add($"{PluginObjects.LabelOf(item)}: {string.Join("; ", harm)}");
            }
        }

        return lines;
    }

    // A plug-in changes only the definitions that are marked as its own.
    private async Task<IEnumerable<ResourceObject>> InstalledAsync(CancellationToken cancellationToken)
    {
        var definitions = await client.ListAsync(CustomResourceDefinition.Resource, new(), cancellationToken);
        return definitions.Items
            .Where(item => item.ToDocument().Text("metadata", "annotations", PluginArchive.Label) == plugin);
    }

    private async Task<IReadOnlyList<ResourceObject>> ObjectsOfAsync(
        ResourceObject definition, CancellationToken cancellationToken)
    {
        // A definition whose names were never accepted has no objects.
        if (CustomDefinition.Read(definition) is not { } served) return [];
        return (await client.ListAsync(served.Stored, new(), cancellationToken).OrNullIfNotFound())?.Items ?? [];
    }
}
