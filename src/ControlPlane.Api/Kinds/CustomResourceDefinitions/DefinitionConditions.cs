using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Kinds.CustomResourceDefinitions;

/// <summary>Reads and sets the status conditions of a CustomResourceDefinition.</summary>
internal static class DefinitionConditions
{
    public static bool IsTrue(JsonObject definition, string type) => Find(definition, type).Text("status") == "True";

    /// <summary>Sets a condition. The transition time changes only if the status does.</summary>
    public static void Set(
        JsonObject definition, string type, bool isTrue, string reason, string message, DateTimeOffset now)
    {
        var status = isTrue ? "True" : "False";
        var before = Find(definition, type);
        definition.SetCondition(new()
        {
            ["type"] = type,
            ["status"] = status,
            ["lastTransitionTime"] = before.Text("status") == status
                ? before.Text("lastTransitionTime")
                : Timestamps.Format(now),
            ["reason"] = reason,
            ["message"] = message,
        });
    }

    private static JsonObject? Find(JsonObject definition, string type) =>
        definition.Items("status", "conditions").FirstOrDefault(condition => condition.Text("type") == type);
}
