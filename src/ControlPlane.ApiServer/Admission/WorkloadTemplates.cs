using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Finds the pod templates in the built-in kinds.</summary>
internal static class WorkloadTemplates
{
    public static bool ExistIn(ResourceDescriptor resource) => KindTable.RulesOf(resource).PodTemplatePath is not null;

    /// <summary>Returns each template with its field path.</summary>
    public static IEnumerable<(string Path, JsonObject Pod)> Of(JsonObject document, ResourceDescriptor resource) =>
        KindTable.RulesOf(resource).PodTemplatePath is { } path ? Find(document, path, "") : [];

    private static IEnumerable<(string Path, JsonObject Pod)> Find(JsonObject owner, string path, string prefix) =>
        path.Split("[].", 2) is [var list, var rest]
            ? owner.Items(list.Split('.')).SelectMany((item, index) => Find(item, rest, $"{prefix}{list}[{index}]."))
            : [(prefix + path, owner.Object(path.Split('.')) ?? [])];
}
