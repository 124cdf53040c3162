using System.Text.Json.Nodes;

namespace ControlPlane.Controllers.Deployments;

/// <summary>Builds the merge patch that sets one annotation.</summary>
internal static class AnnotationPatch
{
    public static JsonObject Of(string name, string value) =>
        new() { ["metadata"] = new JsonObject { ["annotations"] = new JsonObject { [name] = value } } };
}
