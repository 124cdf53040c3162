namespace ControlPlane.ApiServer.Authorization;

/// <summary>The attributes of a request that the authorizer evaluates.</summary>
/// <param name="Verb">
/// Such as <c>get</c>, <c>list</c> or <c>deletecollection</c>. For a non-resource URL, the HTTP method in lower case.
/// </param>
/// <param name="Group">The API group; "" for the core group.</param>
/// <param name="Resource">The plural name; "" for a non-resource URL.</param>
/// <param name="Namespace">Null for a cluster-scoped resource or for all namespaces.</param>
/// <param name="Name">Null if the request is not for a single object.</param>
/// <param name="Path">The path of a non-resource URL; otherwise "".</param>
public readonly record struct AccessRequest(
    string Verb, string Group, string Resource, string? Subresource, string? Namespace, string? Name, string Path)
{
    public bool IsResource { get; private init; } = true;

    /// <summary>The API version, for the audit log. Set only by <see cref="For"/>.</summary>
    internal string Version { get; private init; } = "v1";

    /// <summary>The resource as a rule names it, such as <c>pods</c> or <c>pods/log</c>.</summary>
    public string ResourcePath => Subresource is null ? Resource : $"{Resource}/{Subresource}";

    public static AccessRequest ForPath(string verb, string path) =>
        new(verb, "", "", null, null, null, path) { IsResource = false };

    /// <remarks>As in Kubernetes, a Namespace object counts as being in its own namespace.</remarks>
    public static AccessRequest For(
        string verb, ResourceDescriptor resource, string? @namespace, string? name = null, string? subresource = null)
    {
        var scope = resource switch
        {
            { IsNamespaced: true } => @namespace,
            { Plural: "namespaces", Group: "" } => name,
            _ => null,
        };
        return new(verb, resource.Group, resource.Plural, subresource, scope is "" ? null : scope, name, "")
        {
            Version = resource.Kind.Version,
        };
    }
}
