using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Resources;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Kinds that have two APIs and are one set of objects: they are stored in one spelling, and read and written
/// in the other too.</summary>
internal static class Spellings
{
    private static readonly Spelling Events = new(Event.Resource, EventSpelling.ToStored, EventSpelling.FromStored);

    private static readonly Spelling Autoscalers = new(
        HorizontalPodAutoscaler.Resource, FirstAutoscalerVersion.ToSecond, FirstAutoscalerVersion.From);

    /// <summary>Whether objects of a kind are stored as another kind.</summary>
    public static bool IsOther(ResourceDescriptor resource) => Of(resource) is not null;

    /// <summary>The kind whose objects a kind reads and writes: nearly always itself.</summary>
    public static ResourceDescriptor StoredAs(ResourceDescriptor resource) => Of(resource)?.Stored ?? resource;

    /// <summary>The bytes to store for a document of any kind.</summary>
    public static byte[] Encode(JsonObject document, ResourceDescriptor resource) =>
        StoredForm.Encode(Of(resource) is { } spelling ? spelling.ToStored(document) : document);

    /// <summary>Stored bytes in the other spelling.</summary>
    /// <param name="other">A kind that <see cref="IsOther"/> is true for.</param>
    public static byte[] Respell(ReadOnlySpan<byte> stored, ResourceDescriptor other) =>
        StoredForm.Encode(Of(other)!.FromStored((JsonObject)JsonNode.Parse(stored)!));

    /// <summary>An object as clients read it, in the other spelling.</summary>
    /// <param name="other">A kind that <see cref="IsOther"/> is true for.</param>
    public static ResourceObject Respell(ResourceObject item, ResourceDescriptor other)
    {
        var json = StoredForm.WithResourceVersion(Respell(item.Content.Span, other), item.ResourceVersion);
        return new ResourceObject(other, item.Namespace, item.Name, item.Uid, item.ResourceVersion, json);
    }

    private static Spelling? Of(ResourceDescriptor resource) => resource.Group switch
    {
        _ when CustomKind.Of(resource) is { } custom => OfVersion(resource, custom),
        "events.k8s.io" => Events,
        "autoscaling" when resource.Version == "v1" => Autoscalers,
        _ => null,
    };

    // The versions of a custom kind are one set of objects, stored in one of them.
    private static Spelling? OfVersion(ResourceDescriptor resource, CustomKind custom) =>
        custom.StoredAs.Version == resource.Version
            ? null
            : new(custom.StoredAs, CustomKind.Of(custom.StoredAs)!.Convert, custom.Convert);

    private sealed record Spelling(
        ResourceDescriptor Stored, Func<JsonObject, JsonObject> ToStored, Func<JsonObject, JsonObject> FromStored);
}
