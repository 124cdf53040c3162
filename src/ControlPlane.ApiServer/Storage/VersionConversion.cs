using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;

namespace ControlPlane.ApiServer.Storage;

/// <summary>
/// Converts between API versions that share one set of objects, which are stored in only one of the versions.
/// </summary>
internal static class VersionConversion
{
    private static readonly Conversion Events = new(
        Event.Resource, EventConversion.ToStored, EventConversion.FromStored);

    private static readonly Conversion Autoscalers = new(
        HorizontalPodAutoscaler.Resource, FirstAutoscalerVersion.ToSecond, FirstAutoscalerVersion.From);

    /// <summary>Returns whether a resource is stored in a different version.</summary>
    public static bool NeedsConversion(ResourceDescriptor resource) => Of(resource) is not null;

    /// <summary>Returns the storage version of a resource, which is usually the resource itself.</summary>
    public static ResourceDescriptor StoredAs(ResourceDescriptor resource) => Of(resource)?.Stored ?? resource;

    /// <summary>Converts a document to its storage version and encodes it.</summary>
    public static byte[] Encode(JsonObject document, ResourceDescriptor resource) =>
        StoredForm.Encode(Of(resource) is { } conversion ? conversion.ToStored(document) : document);

    /// <summary>Converts stored bytes to another version.</summary>
    /// <param name="other">A resource for which <see cref="NeedsConversion"/> is true.</param>
    public static byte[] Convert(ReadOnlySpan<byte> stored, ResourceDescriptor other) =>
        StoredForm.Encode(Of(other)!.FromStored((JsonObject)JsonNode.Parse(stored)!));

    /// <summary>Converts a stored object to another version.</summary>
    /// <param name="other">A resource for which <see cref="NeedsConversion"/> is true.</param>
    public static ResourceObject Convert(ResourceObject item, ResourceDescriptor other)
    {
        var json = StoredForm.WithResourceVersion(Convert(item.Content.Span, other), item.ResourceVersion);
        return new ResourceObject(other, item.Namespace, item.Name, item.Uid, item.ResourceVersion, json);
    }

    private static Conversion? Of(ResourceDescriptor resource) => resource.Group switch
    {
        _ when CustomKind.Of(resource) is { } custom => OfVersion(resource, custom),
        "events.k8s.io" => Events,
        "autoscaling" when resource.Version == "v1" => Autoscalers,
        _ => null,
    };

    // All versions of a custom resource share the objects of its storage version.
    private static Conversion? OfVersion(ResourceDescriptor resource, CustomKind custom) =>
        custom.StoredAs.Version == resource.Version
            ? null
            : new(custom.StoredAs, CustomKind.Of(custom.StoredAs)!.Convert, custom.Convert);

    private sealed record Conversion(
        ResourceDescriptor Stored, Func<JsonObject, JsonObject> ToStored, Func<JsonObject, JsonObject> FromStored);
}
