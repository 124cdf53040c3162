using System.Buffers.Text;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using ControlPlane.Store.States;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Images;

/// <summary>Authorizes the requests of the OCI distribution protocol as verbs on ImageTags, and routes them.</summary>
internal sealed partial class RegistryRouter(IReplicatedStore store, IAuthorizer authorizer, TagStore tags,
    ManifestEndpoint manifests, BlobEndpoint blobs, UploadEndpoint uploads)
{
    private static readonly string[] ContainerLists = ["containers", "initContainers", "ephemeralContainers"];

    /// <summary>
    /// Runs before authentication. Registry clients send credentials only after a challenge, and can only send a token
    /// as the password of Basic authentication.
    /// </summary>
    public static Task AdaptCredentialsAsync(HttpContext http, RequestDelegate next)
    {
        if (!ServerRoutes.IsRegistry(http.Request.Path.Value)) return next(http);
        if (http.Request.Headers.Authorization.ToString().Split(' ', 2) is [var scheme, var encoded]
            && scheme.Equals("Basic", StringComparison.OrdinalIgnoreCase) && Base64.IsValid(encoded)
            && Encoding.UTF8.GetString(Convert.FromBase64String(encoded)).Split(':', 2) is [_, var token])
        {
            http.Request.Headers.Authorization = $"Bearer {token}";
        }

        http.Response.OnStarting(() =>
        {
            var headers = http.Response.Headers;
            headers["Docker-Distribution-API-Version"] = "registry/2.0";
            headers.XContentTypeOptions = "nosniff";
            if (http.Response.StatusCode == 401) headers.WWWAuthenticate = "Basic realm=\"controlplane\"";
            return Task.CompletedTask;
        });
        return next(http);
    }

    public Task InvokeAsync(HttpContext http, RequestDelegate next) =>
        ServerRoutes.IsRegistry(http.Request.Path.Value) ? ServeAsync(http) : next(http);

    private async Task ServeAsync(HttpContext http)
    {
        try
        {
            await RouteAsync(http);
        }
        catch (Exception failure) when (failure is DistributionException or ApiException && !http.Response.HasStarted)
        {
            var error = failure as DistributionException ?? DistributionException.Of(((ApiException)failure).Status);
            http.Response.StatusCode = error.Status;
            await BlobEndpoint.RespondAsync(http, error.ToDocument());
        }
    }

    private async Task RouteAsync(HttpContext http)
    {
        var isRead = http.Request.Method is "GET" or "HEAD";
        var parts = RegistryRoute.PartsOf(http.Request);
        if (parts is ["_peer", .. var rest])
        {
            await blobs.ServePeerAsync(http, rest);
            return;
        }

        // A linearizable read, so that an image can be pulled from any server as soon as it is pushed.
        var view = await store.ReadAsync(http.RequestAborted);
        if (RegistryRoute.Of(http.Request) is not { } route)
        {
            await (isRead && parts is [] ? BlobEndpoint.RespondAsync(http, []) : throw new DistributionException(
                isRead ? 404 : 405, "UNSUPPORTED",
                "the registry supports pull, push, listing tags and deleting manifests"));
            return;
        }

        var repository = Open(http, view, route.Access, route.Path);
        var reference = route.Reference;
        await (route.Action switch
        {
            RegistryAction.GetManifest => manifests.GetAsync(http, view, repository, reference),
            RegistryAction.PutManifest => manifests.PutAsync(http, repository, reference,
                () => Open(http, view, route.Access with { Verb = "update" }, route.Path)),
            RegistryAction.DeleteManifest => manifests.DeleteAsync(http, view, repository, reference),
            RegistryAction.StartUpload => uploads.StartAsync(http, repository),
            RegistryAction.ContinueUpload => uploads.ContinueAsync(http, repository, reference),
            RegistryAction.GetBlob => blobs.GetAsync(http, view, repository, reference),
            _ => ListTagsAsync(http, view, repository),
        });
    }

    private ImageRepository Open(HttpContext http, StoreView view, AccessRequest access, string[] path)
    {
        var record = http.Features.Get<AuditRecord>()?.SetVerb(access.Verb).SetDecision(false);
        var full = string.Join('/', path);
        if (path is not [var @namespace, _, ..] || full.Length > 255 || !path.All(PathComponent().IsMatch))
        {
            throw new DistributionException(400, "NAME_INVALID", $"the repository \"{Excerpt.Of(full, 80)}\" must be "
                + "NAMESPACE/NAME in at most 255 lowercase letters, digits and separators, such as default/web");
        }

        var caller = http.Caller();
        if (access.Verb != "get" || NodeScope.Of(caller) is not { } node
            || !HasPodUsingRegistry(view, node, @namespace))
        {
            authorizer.Require(caller, access);
        }

        record?.SetDecision(true);
        var uid = RegistryImage.NamespaceUidOf(view, @namespace) ?? throw new DistributionException(404, "NAME_UNKNOWN",
            $"the namespace \"{@namespace}\" does not exist; a repository is NAMESPACE/NAME, such as default/web");
        return new(@namespace, uid, full[(@namespace.Length + 1)..]);
    }

    // Only the spec counts, because a node writes its pods' status and annotations.
    private static bool HasPodUsingRegistry(StoreView view, NodeScope node, string @namespace)
    {
        var images = $"{ImageTag.RegistryHost}/{@namespace}/";
        var prefix = ObjectKeys.Prefix(Pod.Resource, @namespace);
        return view.Range(prefix, ObjectKeys.EndOf(prefix))
            .Where(pod => node.Covers(StoredPods.NodeName(pod.Value.Span))).Select(StoredObjects.ToDocument)
            .SelectMany(pod => ContainerLists.SelectMany(list => pod.Items("spec", list)))
            .Any(container => container.Text("image").StartsWith(images, StringComparison.Ordinal));
    }

    private Task ListTagsAsync(HttpContext http, StoreView view, ImageRepository repository)
    {
        if (!tags.In(view, repository).Any())
        {
            throw new DistributionException(404, "NAME_UNKNOWN", $"the repository {repository} has no images; "
                + $"`controlplane get imagetags -n {repository.Namespace}` lists those of the namespace");
        }

        var names = tags.In(view, repository).Select(image => image.Spec.Tag).OfType<string>()
            .Where(tag => string.CompareOrdinal(tag, http.Request.Query["last"]) > 0)
            .Order(StringComparer.Ordinal).ToList();
        if (int.TryParse(http.Request.Query["n"], out var limit) && limit >= 0 && limit < names.Count)
        {
            names = names[..limit];
            if (names is [.., var last])
            {
                http.Response.Headers.Link = $"</v2/{repository}/tags/list?n={limit}&last={last}>; rel=\"next\"";
            }
        }

        return BlobEndpoint.RespondAsync(
            http, new() { ["name"] = $"{repository}", ["tags"] = new JsonArray([.. names]) });
    }

    [GeneratedRegex(@"^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*\z")]
    private static partial Regex PathComponent();
}
