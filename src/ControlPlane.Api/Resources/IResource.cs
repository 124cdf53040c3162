using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace ControlPlane.Api.Resources;

/// <summary>
/// A typed view of an object. Fields that the view does not model are preserved in the stored document.
/// </summary>
public interface IResource
{
    ObjectMeta Metadata { get; }

    /// <summary>Returns the object as a document that can be sent in a create request.</summary>
    Manifest ToManifest();
}

/// <summary>A typed view with static metadata about its kind.</summary>
public interface IResource<TSelf> : IResource where TSelf : class, IResource<TSelf>
{
    /// <summary>The kind's path, names and verbs.</summary>
    static abstract ResourceDescriptor Resource { get; }

    /// <summary>The JSON serialization metadata of the view.</summary>
    /// <remarks>Create it on first use. It is expensive, and most commands need only the descriptor.</remarks>
    static abstract JsonTypeInfo<TSelf> TypeInfo { get; }

    /// <summary>
    /// Deserializes the view. Callers should use <see cref="ResourceObject.As"/>, which caches the result.
    /// </summary>
    static virtual TSelf Read(ResourceObject item) => JsonSerializer.Deserialize(item.Json.Span, TSelf.TypeInfo)
        ?? throw new JsonException($"{item.Name}: empty document");

    Manifest IResource.ToManifest() => Manifest.From((TSelf)this);
}
