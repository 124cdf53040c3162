using System.Buffers.Text;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Pods;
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
            (headers["Docker-Distribution-API-Version"], headers.XContentTypeOptions) = ("registry/2.0", "nosniff");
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
            await RespondAsync(http, error.ToDocument());
        }
    }

    private async Task RouteAsync(HttpContext http)
    {
        var (method, parts) = (http.Request.Method, http.Request.Path.Value!.TrimEnd('/').Split('/')[2..]);
        if (parts is ["_peer", var uid, var wanted])
        {
            await blobs.ServePeerAsync(http, uid, wanted);
            return;
        }

        // A linearizable read, so that an image can be pulled from any server as soon as it is pushed.
        var view = await store.ReadAsync(http.RequestAborted);
        ImageRepository Open(string verb, string[] path) => Authorize(view, http.Caller(), verb, path);
        await ((method, parts) switch
        {
            ("GET" or "HEAD", []) => RespondAsync(http, []),
            ("GET" or "HEAD", [.. var path, "manifests", var reference]) =>
                manifests.GetAsync(http, view, Open("get", path), reference),
            ("PUT", [.. var path, "manifests", var reference]) =>
                manifests.PutAsync(http, Open("create", path), reference, () => Open("update", path)),
            ("DELETE", [.. var path, "manifests", var reference]) =>
                manifests.DeleteAsync(http, view, Open("delete", path), reference),
            ("POST", [.. var path, "blobs", "uploads"]) => uploads.StartAsync(http, Open("create", path)),
            ("GET" or "PATCH" or "PUT" or "DELETE", [.. var path, "blobs", "uploads", var id]) =>
                uploads.ContinueAsync(http, Open("create", path), id),
            ("GET" or "HEAD", [.. var path, "blobs", var digest]) =>
                blobs.GetAsync(http, view, Open("get", path), digest),
            ("GET", [.. var path, "tags", "list"]) => ListTagsAsync(http, view, Open("list", path)),
            _ => throw new DistributionException(method is "GET" or "HEAD" ? 404 : 405, "UNSUPPORTED",
                "the registry supports pull, push, listing tags and deleting manifests"),
        });
    }

    private ImageRepository Authorize(StoreView view, Caller caller, string verb, string[] path)
    {
        var full = string.Join('/', path);
        if (path is not [var @namespace, _, ..] || full.Length > 255 || !path.All(PathComponent().IsMatch))
        {
            throw new DistributionException(400, "NAME_INVALID", $"the repository \"{Excerpt.Of(full, 80)}\" must be "
                + "NAMESPACE/NAME in at most 255 lowercase letters, digits and separators, such as default/web");
        }

        if (verb != "get" || NodeScope.Of(caller) is not { } node || !HasPodUsingRegistry(view, node, @namespace))
        {
            authorizer.Require(caller, AccessRequest.For(verb, ImageTag.Resource, @namespace));
        }

        var uid = tags.NamespaceUidOf(view, @namespace) ?? throw new DistributionException(404, "NAME_UNKNOWN",
            $"the namespace \"{@namespace}\" does not exist; a repository is NAMESPACE/NAME, such as default/web");
        return new(@namespace, uid, full[(@namespace.Length + 1)..]);
    }

    private static bool HasPodUsingRegistry(StoreView view, NodeScope node, string @namespace)
    {
        var image = Encoding.UTF8.GetBytes($"\"image\":\"{ImageTag.RegistryHost}/{@namespace}/");
        var prefix = ObjectKeys.Prefix(Pod.Resource, @namespace);
        return view.Range(prefix, ObjectKeys.EndOf(prefix))
            .Any(pod => pod.Value.Span.IndexOf(image) >= 0 && node.Covers(StoredPods.NodeName(pod.Value.Span)));
    }

    private Task ListTagsAsync(HttpContext http, StoreView view, ImageRepository repository)
    {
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

        return RespondAsync(http, new() { ["name"] = $"{repository}", ["tags"] = new JsonArray([.. names]) });
    }

    private static Task RespondAsync(HttpContext http, JsonObject body)
    {
        http.Response.ContentType = "application/json";
        return http.Response.WriteAsync(body.ToJsonString(), http.RequestAborted);
    }

    [GeneratedRegex(@"^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*\z")]
    private static partial Regex PathComponent();
}
