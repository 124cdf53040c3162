using System.Reflection;
using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Records;
using ControlPlane.Controllers.Runtime.Plugins;

namespace ControlPlane.Plugin;

/// <summary>Lists the kinds that a plug-in uses. See <see cref="PluginProtocol.DeclarationMark"/>.</summary>
internal static class DeclarationWriter
{
    /// <summary>Prints the declaration without contacting a cluster.</summary>
    /// <returns>The exit code.</returns>
    public static int Print(Assembly assembly)
    {
        try
        {
            Console.Out.WriteLine(PluginProtocol.DeclarationMark + Of(assembly).ToJsonString());
            return 0;
        }
        catch (ArgumentException error)
        {
            Console.Error.WriteLine($"error: {error.Message}");
            return 1;
        }
    }

    /// <exception cref="ArgumentException">The plug-in is invalid.</exception>
    public static JsonObject Of(Assembly assembly)
    {
        var reconcilers = ReconcilerSet.Of(assembly);
        var interests = reconcilers.Interests;
        if (interests.IsEmpty)
        {
            throw new ArgumentException("the plug-in has no reconciler: write a class that implements IReconciler<T>"
                + " and has a parameterless constructor");
        }

        var sources = interests.SelectMany(interest => interest.Sources).ToList();
        var admission = AdmissionHandlers.Of(assembly);
        var definitions = RecordKinds.DefinitionsIn(assembly);
        return new()
        {
            ["defines"] = new JsonArray([.. definitions.Select(definition => (JsonNode)definition.Metadata.Name)]),
            ["schemas"] = new JsonObject(definitions.Select(definition => KeyValuePair.Create(
                definition.Metadata.Name, (JsonNode?)SchemaChange.SchemaOf(definition.Document)))),
            ["reconcilers"] = new JsonArray([.. reconcilers.Names.Select(name => (JsonNode)name)]),
            ["reconciles"] = ListOf(interests.Select(interest => interest.Primary)),
            ["owns"] = ListOf(sources.Where(source => source.IsOwned).Select(source => source.Resource)),
            ["watches"] = ListOf(sources.Where(source => !source.IsOwned).Select(source => source.Resource)),
            ["defaults"] = ListOf(admission.Defaulted),
            ["validates"] = ListOf(admission.Reviewed),
        };
    }

    private static JsonArray ListOf(IEnumerable<ResourceDescriptor> resources) =>
    [
        .. resources.DistinctBy(resource => resource.Kind)
            .OrderBy(resource => resource.QualifiedName, StringComparer.Ordinal)
            .Select(resource => new JsonObject
            {
                ["group"] = resource.Group,
                ["version"] = resource.Version,
                ["resource"] = resource.Plural,
            }),
    ];
}
