using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.ApiServer.Authorization;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Images;

internal enum RegistryAction
{
    GetManifest,
    PutManifest,
    DeleteManifest,
    StartUpload,
    ContinueUpload,
    GetBlob,
    ListTags,
}

/// <summary>A request of the OCI distribution protocol for a repository.</summary>
/// <param name="Path">The repository's components, not yet validated. The first is the namespace.</param>
/// <param name="Reference">The tag, digest or upload ID, if the action has one.</param>
internal sealed record RegistryRoute(RegistryAction Action, string[] Path, string Reference = "")
{
    /// <summary>The permission that the request needs.</summary>
    public AccessRequest Access => AccessRequest.For(Action switch
    {
        RegistryAction.GetManifest or RegistryAction.GetBlob => "get",
        RegistryAction.DeleteManifest => "delete",
        RegistryAction.ListTags => "list",
        _ => "create",
    }, ImageTag.Resource, Path.FirstOrDefault());

    /// <summary>Returns the components of a registry request's path after <c>/v2</c>.</summary>
    public static string[] PartsOf(HttpRequest request) => request.Path.Value!.TrimEnd('/').Split('/')[2..];

    /// <summary>Returns null for any other request.</summary>
    public static RegistryRoute? Of(HttpRequest request) => !ServerRoutes.IsRegistry(request.Path.Value) ? null
        : (request.Method, PartsOf(request)) switch
        {
            (_, ["_peer", ..]) => null,
            ("GET" or "HEAD", [.. var path, "manifests", var name]) => new(RegistryAction.GetManifest, path, name),
            ("PUT", [.. var path, "manifests", var name]) => new(RegistryAction.PutManifest, path, name),
            ("DELETE", [.. var path, "manifests", var name]) => new(RegistryAction.DeleteManifest, path, name),
            ("POST", [.. var path, "blobs", "uploads"]) => new(RegistryAction.StartUpload, path),
            ("GET" or "PATCH" or "PUT" or "DELETE", [.. var path, "blobs", "uploads", var id]) =>
                new(RegistryAction.ContinueUpload, path, id),
            ("GET" or "HEAD", [.. var path, "blobs", var digest]) => new(RegistryAction.GetBlob, path, digest),
            ("GET", [.. var path, "tags", "list"]) => new(RegistryAction.ListTags, path),
            _ => null,
        };
}
