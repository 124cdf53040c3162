using System.Reflection;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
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
        var declaration = new JsonObject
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
        JsonNode[] needs = [.. interests.SelectMany(interest => interest.Rights).Select(ToJson)];
        if (needs.Length > 0) declaration["needs"] = new JsonArray(needs);
        if (WritersIn(assembly) is { Count: > 0 } writers) declaration["writers"] = writers;
        return declaration;
    }

    private static JsonObject ToJson(Interest.Right right)
    {
        var json = new JsonObject { ["verb"] = right.Verb, ["group"] = right.Group, ["resource"] = right.Resource };
        json.SetTexts("names", right.Names);
        return json;
    }

    // The role of each kind by its qualified name.
    private static JsonObject WritersIn(Assembly assembly)
    {
        var writers = new JsonObject();
        foreach (var type in assembly.GetTypes().OrderBy(type => type.FullName, StringComparer.Ordinal))
        {
            if (type.GetCustomAttribute<ResourceAttribute>() is not { WritableBy: { } role } kind) continue;
            if (role is not ("edit" or "admin") || kind.IsExternal || kind.IsClusterScoped)
            {
                throw new ArgumentException($"[Resource] on {type.Name} has WritableBy = \"{role}\": write \"edit\" or "
                    + "\"admin\", and only on a namespaced kind that the plug-in defines");
            }

            writers[$"{kind.Plural}.{kind.ApiVersion.Split('/')[0]}"] = role;
        }

        return writers;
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
