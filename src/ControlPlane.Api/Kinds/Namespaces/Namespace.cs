using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Namespaces;

/// <summary>A scope for object names. Deleting a namespace deletes its contents.</summary>
public sealed record Namespace : IResource<Namespace>
{
    /// <summary>The domains, separated by commas, in which no other namespace's Ingresses are served.</summary>
    public const string IngressDomainsAnnotation = "controlplane.dev/ingress-domains";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "namespaces");

    public static JsonTypeInfo<Namespace> TypeInfo => field ??= KindJson.TypeInfo<Namespace>(new NamespaceJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public NamespaceSpec Spec { get; init => field = value ?? new(); } = new();

    public NamespaceStatus Status { get; init => field = value ?? new(); } = new();

    [JsonIgnore]
    public bool IsTerminating => Metadata.IsBeingDeleted;
}

public sealed record NamespaceSpec
{
    /// <summary>Contains <c>kubernetes</c> until the namespace's contents are deleted.</summary>
    public ImmutableArray<string> Finalizers { get; init => field = value.IsDefault ? [] : value; } = [];
}

public sealed record NamespaceStatus
{
    /// <summary><c>Active</c> or <c>Terminating</c>.</summary>
    public string? Phase { get; init; }

    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];
}

[JsonSerializable(typeof(Namespace))]
internal sealed partial class NamespaceJson : JsonSerializerContext;
