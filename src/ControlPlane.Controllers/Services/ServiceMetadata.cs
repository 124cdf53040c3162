using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Services;

/// <summary>
/// Builds the metadata of a Service's Endpoints and EndpointSlices. The Service owns them, so they are deleted with it.
/// </summary>
internal static class ServiceMetadata
{
    public static JsonObject For(Service service, string name, JsonObject labels) => new()
    {
        ["name"] = name,
        ["namespace"] = service.Metadata.Namespace,
        ["labels"] = labels,
        ["ownerReferences"] =
            new JsonArray(JsonSerializer.SerializeToNode(OwnerReference.To(service), KindJson.OwnerReference)),
    };

    /// <summary>Returns the Service's labels, plus the headless label if it applies.</summary>
    public static JsonObject LabelsOf(Service service)
    {
        var labels = new JsonObject();
        foreach (var (name, value) in service.Metadata.Labels.ByName())
        {
            labels[name] = value;
        }

        if (service.IsHeadless) labels["service.kubernetes.io/headless"] = "";
        return labels;
    }

    /// <summary>
    /// Returns a <c>metadata</c> merge patch that makes the labels equal, or null if they already are.
    /// </summary>
    public static JsonObject? Difference(IReadOnlyDictionary<string, string>? present, JsonObject wanted)
    {
        var patch = new JsonObject();
        foreach (var (name, value) in wanted)
        {
            if (present?.GetValueOrDefault(name) != (string?)value) patch[name] = (string?)value;
        }

        foreach (var name in present?.Keys ?? [])
        {
            if (!wanted.ContainsKey(name)) patch[name] = null;
        }

        return patch.Count == 0 ? null : new JsonObject { ["labels"] = patch };
    }
}
