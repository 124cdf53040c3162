using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace ControlPlane.Api.Resources;

/// <summary>A typed view of an object: the fields our code uses. What it does not name is kept in the stored
/// document.</summary>
public interface IResource
{
    ObjectMeta Metadata { get; }

    /// <summary>The object as a document that a client may create.</summary>
    Manifest ToManifest();
}

/// <summary>A typed view that knows its kind.</summary>
public interface IResource<TSelf> : IResource where TSelf : class, IResource<TSelf>
{
    /// <summary>The kind's path, names and verbs.</summary>
    static abstract ResourceDescriptor Resource { get; }

    /// <summary>Source-generated (de)serialisation of the view.</summary>
    static abstract JsonTypeInfo<TSelf> TypeInfo { get; }

    /// <summary>Makes the view of an object. Others call <see cref="ResourceObject.As"/>, which keeps it.</summary>
    static virtual TSelf Read(ResourceObject item) => JsonSerializer.Deserialize(item.Json.Span, TSelf.TypeInfo)
        ?? throw new JsonException($"{item.Name}: empty document");

    Manifest IResource.ToManifest() => Manifest.From((TSelf)this);
}
