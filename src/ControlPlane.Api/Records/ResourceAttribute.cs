namespace ControlPlane.Api.Records;

/// <summary>Declares a record as a custom kind. The record's name is the kind's name.</summary>
/// <param name="apiVersion">
/// The group and version, such as <c>example.dev/v1</c>. Use a domain that you own as the group.
/// </param>
/// <param name="plural">
/// The lowercase plural name used in URLs and by <c>kubectl get</c>, such as <c>websites</c>.
/// </param>
[AttributeUsage(AttributeTargets.Class)]
public sealed class ResourceAttribute(string apiVersion, string plural) : Attribute
{
    public string ApiVersion => apiVersion;

    public string Plural => plural;

    /// <summary>Short names for kubectl, such as <c>web</c>.</summary>
    public string[] ShortNames { get; init; } = [];

    /// <summary>The kind's categories. For example, <c>all</c> includes it in <c>kubectl get all</c>.</summary>
    public string[] Categories { get; init; } = [];

    /// <summary>Whether the kind is cluster-scoped instead of namespaced.</summary>
    public bool IsClusterScoped { get; init; }

    /// <summary>
    /// Whether someone else defines the kind: another operator's CRD, or a built-in kind. The plug-in installs no
    /// definition and waits until the kind is served. The record needs only the fields that the plug-in uses.
    /// </summary>
    public bool IsExternal { get; init; }

    /// <summary>
    /// The role whose users may write the kind once the plug-in is added: <c>edit</c>, which includes <c>admin</c>, or
    /// <c>admin</c>. They can then make the plug-in use its own rights. By default only administrators may.
    /// </summary>
    public string? WritableBy { get; init; }
}

/// <summary>Shows a spec or status field as a column in <c>kubectl get</c>.</summary>
/// <param name="name">The column header. Defaults to the field's name.</param>
[AttributeUsage(AttributeTargets.Property | AttributeTargets.Parameter)]
public sealed class ColumnAttribute(string? name = null) : Attribute
{
    public string? Name => name;
}
