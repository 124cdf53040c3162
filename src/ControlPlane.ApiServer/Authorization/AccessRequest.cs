using ControlPlane.ApiServer.Authentication;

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
    public static AccessRequest ForPath(string verb, string path) => new(verb, "", "", null, null, null, path);

    public bool IsResource => Resource.Length > 0;

    /// <summary>Returns Kubernetes' denial message, without the prefix that names the object.</summary>
    public string DenialFor(Caller caller)
    {
        if (!IsResource) return $"User \"{caller.Name}\" cannot {Verb} path \"{Path}\"";
        var what = Subresource is null ? Resource : $"{Resource}/{Subresource}";
        var scope = Namespace is null ? "at the cluster scope" : $"in the namespace \"{Namespace}\"";
        return $"User \"{caller.Name}\" cannot {Verb} resource \"{what}\" in API group \"{Group}\" {scope}";
    }
}
