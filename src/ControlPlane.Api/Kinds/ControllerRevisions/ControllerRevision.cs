using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.ControllerRevisions;

/// <summary>An immutable snapshot of a template that its owner can roll back to.</summary>
public sealed record ControllerRevision : IResource<ControllerRevision>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("apps", "v1", "controllerrevisions");

    public static JsonTypeInfo<ControllerRevision> TypeInfo =>
        field ??= KindJson.TypeInfo<ControllerRevision>(new ControllerRevisionJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    /// <summary>A strategic merge patch that restores the template on the owner.</summary>
    public JsonElement? Data { get; init; }

    /// <summary>The revision number. The highest one is current.</summary>
    public long Revision { get; init; }
}

[JsonSerializable(typeof(ControllerRevision))]
internal sealed partial class ControllerRevisionJson : JsonSerializerContext;
