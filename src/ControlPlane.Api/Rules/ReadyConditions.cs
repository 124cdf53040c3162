using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Rules;

/// <summary>
/// Builds the conditions by which kstatus, and so Helm and Flux, judge whether an object is done (ADR 250).
/// </summary>
internal static class ReadyConditions
{
    public const string Ready = "Ready", Stalled = "Stalled";

    // The reasons, which runs and copies also have as phases.
    private const string Pending = "Pending", Succeeded = "Succeeded", Failed = "Failed";

    /// <summary>Sets the conditions of an object that its controller has yet to see.</summary>
    public static void SetPending(JsonObject document) => SetFromPhase(document, null);

    /// <summary>Sets the conditions of an object that runs once, from the rest of its status.</summary>
    /// <param name="phase">Null if it has not started.</param>
    public static void SetFromPhase(JsonObject document, string? phase)
    {
        var message = phase is null ? "" : document.Text("status", "message");
        var ready = Of(Ready, isTrue: phase == Succeeded, phase ?? Pending, message);
        if (phase == Failed) Set(document, ready, Of(Stalled, isTrue: true, phase, message));
        else Set(document, ready);
    }

    /// <summary>Returns a condition without a time.</summary>
    public static JsonObject Of(string type, bool isTrue, string reason, string message) => new()
    {
        ["type"] = type,
        ["status"] = isTrue ? "True" : "False",
        ["reason"] = reason,
        ["message"] = message,
    };

    // The time follows from the object, so that a write that changes nothing else stays a no-op.
    private static void Set(JsonObject document, params JsonNode[] conditions)
    {
        var end = document.TextOrNull("status", "completionTime");
        foreach (var condition in conditions)
        {
            var hasEnded = condition.Text("status") == "True";
            condition["lastTransitionTime"] = (hasEnded ? end : null) ?? document.Text("metadata", "creationTimestamp");
        }

        document.ObjectOrNew("status")["conditions"] = new JsonArray(conditions);
    }
}
