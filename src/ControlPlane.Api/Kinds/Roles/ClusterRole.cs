using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Roles;

/// <summary>A set of permissions that can be bound in one namespace or in the whole cluster.</summary>
public sealed record ClusterRole : IResource<ClusterRole>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of(RoleRules.Group, "v1", "clusterroles");

    public static JsonTypeInfo<ClusterRole> TypeInfo => field ??= KindJson.TypeInfo<ClusterRole>(new ClusterRoleJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public ImmutableArray<PolicyRule> Rules { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>If set, a controller overwrites <see cref="Rules"/> with those of the selected ClusterRoles.</summary>
    public AggregationRule? AggregationRule { get; init; }
}

/// <summary>Selects the ClusterRoles whose rules make up an aggregated role.</summary>
public sealed record AggregationRule
{
    public ImmutableArray<LabelSelectorSpec> ClusterRoleSelectors
    {
        get;
        init => field = value.IsDefault ? [] : value;
    } = [];
}

/// <summary>Allows verbs on either resources or non-resource URLs. <c>*</c> matches everything.</summary>
public sealed record PolicyRule
{
    public ImmutableArray<string> Verbs { get; init => field = value.IsDefault ? [] : value; } = [];

    public ImmutableArray<string> ApiGroups { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>Such as <c>pods</c>, <c>pods/log</c> or <c>*/scale</c>.</summary>
    public ImmutableArray<string> Resources { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>Empty for all objects. <c>*</c> is not a wildcard here.</summary>
    public ImmutableArray<string> ResourceNames { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>Paths, or prefixes that end in <c>*</c>.</summary>
    public ImmutableArray<string> NonResourceURLs { get; init => field = value.IsDefault ? [] : value; } = [];

    public bool Equals(PolicyRule? other) =>
        other is not null && Verbs.SequenceEqual(other.Verbs) && ApiGroups.SequenceEqual(other.ApiGroups)
        && Resources.SequenceEqual(other.Resources) && ResourceNames.SequenceEqual(other.ResourceNames)
        && NonResourceURLs.SequenceEqual(other.NonResourceURLs);

    public override int GetHashCode() =>
        HashCode.Combine(Verbs.Length, ApiGroups.FirstOrDefault(), Resources.FirstOrDefault());
}

[JsonSerializable(typeof(ClusterRole))]
internal sealed partial class ClusterRoleJson : JsonSerializerContext;
