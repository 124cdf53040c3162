using System.Collections.Immutable;

namespace ControlPlane.Api.Resources;

/// <summary>Describes how a kind is served, as listed in API discovery.</summary>
/// <param name="Kind">The group, version and kind.</param>
/// <param name="Plural">The lowercase plural name used in paths, such as <c>jobs</c>.</param>
/// <param name="Singular">The lowercase singular name, such as <c>job</c>.</param>
/// <param name="IsNamespaced">Whether objects belong to a namespace.</param>
/// <param name="ShortNames">Short names such as <c>po</c>. May be empty.</param>
/// <param name="Categories">Categories such as <c>all</c>. May be empty.</param>
/// <param name="Verbs">The supported verbs, such as <c>get</c>, <c>list</c> and <c>watch</c>.</param>
/// <param name="Subresources">The subresources, such as <c>status</c>, <c>log</c> and <c>binding</c>.</param>
public sealed record ResourceDescriptor(
    GroupVersionKind Kind,
    string Plural,
    string Singular,
    bool IsNamespaced,
    ImmutableArray<string> ShortNames,
    ImmutableArray<string> Categories,
    ImmutableArray<string> Verbs,
    ImmutableArray<SubresourceDescriptor> Subresources)
{
    /// <summary>The schema, columns and rules of a custom kind, or null for a built-in kind.</summary>
    public ICustomKind? Custom { get; init; }

    public string Group => Kind.Group;

    public string Version => Kind.Version;

    /// <summary>
    /// The name used in errors and by kubectl, such as <c>jobs.batch</c>, or <c>pods</c> in the core group.
    /// </summary>
    public string QualifiedName => Group.Length == 0 ? Plural : $"{Plural}.{Group}";

    /// <summary>The group version's path, such as <c>/api/v1</c> or <c>/apis/batch/v1</c>.</summary>
    public string BasePath => Group.Length == 0 ? $"/api/{Version}" : $"/apis/{Group}/{Version}";

    /// <summary>Returns the path of the collection, or of one object if <paramref name="name"/> is given.</summary>
    public string Path(string? @namespace, string? name = null, string? subresource = null)
    {
        var path = IsNamespaced && !string.IsNullOrEmpty(@namespace)
            ? $"{BasePath}/namespaces/{@namespace}/{Plural}"
            : $"{BasePath}/{Plural}";
        if (name is not null) path += "/" + name;
        if (subresource is not null) path += "/" + subresource;
        return path;
    }

    /// <summary>Compares only the kind and plural name, because descriptors are dictionary keys on hot paths.</summary>
    public bool Equals(ResourceDescriptor? other) =>
        ReferenceEquals(this, other) || (other is not null && Kind == other.Kind && Plural == other.Plural);

    public override int GetHashCode() => Plural.GetHashCode(StringComparison.Ordinal);

    public override string ToString() => QualifiedName;

    public bool HasSubresource(string name)
    {
        foreach (var subresource in Subresources)
        {
            if (subresource.Name == name) return true;
        }

        return false;
    }
}

/// <summary>Describes a subresource.</summary>
/// <param name="Name">The name without the resource, such as <c>status</c>.</param>
/// <param name="Kind">
/// The kind that is sent or returned, such as <c>autoscaling/v1 Scale</c> or <c>v1 Binding</c>.
/// </param>
/// <param name="Verbs">The supported verbs, such as <c>get</c>, <c>patch</c> and <c>update</c>.</param>
public sealed record SubresourceDescriptor(string Name, GroupVersionKind Kind, ImmutableArray<string> Verbs);
