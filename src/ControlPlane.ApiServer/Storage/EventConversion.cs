using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Events;

namespace ControlPlane.ApiServer.Storage;

/// <summary>
/// Converts Events between their two APIs. They are stored as <c>v1</c> and also served as <c>events.k8s.io/v1</c>,
/// which renames some fields, so kubectl shows the events of clients that use either.
/// </summary>
internal static class EventConversion
{
    private static readonly GroupVersionKind LaterKind = new("events.k8s.io", "v1", "Event");

    // Each field's name in v1 and in events.k8s.io/v1.
    private static readonly (string Stored, string Later)[] Names =
    [
        ("message", "note"),
        ("involvedObject", "regarding"),
        ("source", "deprecatedSource"),
        ("firstTimestamp", "deprecatedFirstTimestamp"),
        ("lastTimestamp", "deprecatedLastTimestamp"),
        ("count", "deprecatedCount"),
        ("reportingComponent", "reportingController"),
    ];

    /// <summary>Converts an <c>events.k8s.io/v1</c> Event to the stored version.</summary>
    public static JsonObject ToStored(JsonObject later) => Convert(
        later, Event.Resource.Kind, name => Names.FirstOrDefault(pair => pair.Later == name).Stored);

    /// <summary>Converts a stored Event to <c>events.k8s.io/v1</c>.</summary>
    public static JsonObject FromStored(JsonObject stored)
    {
        var later = Convert(stored, LaterKind, name => Names.FirstOrDefault(pair => pair.Stored == name).Later);
        // Only v1 sends these when they are empty.
        foreach (var name in (ReadOnlySpan<string>)["reportingController", "reportingInstance"])
        {
            if (later.Text(name).Length == 0) later.Remove(name);
        }

        return later;
    }

    private static JsonObject Convert(JsonObject document, GroupVersionKind target, Func<string, string?> nameOf)
    {
        var converted = new JsonObject { ["apiVersion"] = target.ApiVersion, ["kind"] = target.Kind };
        foreach (var (name, value) in document)
        {
            if (name is not ("apiVersion" or "kind")) converted[nameOf(name) ?? name] = value?.DeepClone();
        }

        return converted;
    }
}
