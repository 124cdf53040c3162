using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Selectors;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Formats;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Transport;
using ControlPlane.ApiServer.Watches;
using ControlPlane.ApiServer.Writes;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Serves a subresource that is not just a part of its object, such as <c>log</c>.</summary>
internal delegate Task SubresourceEndpoint(HttpContext http, RequestTarget target, string verb, Caller caller);

/// <summary>Serves every REST verb for every resource, driven by the resource's descriptor.</summary>
/// <param name="subresources">
/// Handlers by name, such as <c>log</c>. Other subresources are read and written with their object.
/// </param>
internal sealed class ResourceEndpoint(
    ApiPipeline pipeline,
    RequestBody bodies,
    ResponseWriter responses,
    WatchEndpoint watches,
    CompactEndpoint compact,
    AccessReviews reviews,
    NodeRestriction nodes,
    IReadOnlyDictionary<string, SubresourceEndpoint> subresources)
{
    public async Task ServeAsync(HttpContext http, RequestTarget target, string verb, Caller caller)
    {
        // OPTIONS has no verb, so as on Kubernetes only a rule for all verbs allows it.
        if (!(target.IsProxy && HttpMethods.IsOptions(http.Request.Method))) RequireVerb(target, verb);
        var cancellationToken = http.RequestAborted;
        if (NodeRestriction.IsForPod(caller, verb, target.Resource.Group, target.Resource.Plural, http.Request))
        {
            await ServeForPodAsync(http, target, verb, caller);
            return;
        }

        if (target.Name is not null && NodeScope.Of(caller) is { } scope)
        {
            await nodes.CheckAsync(
                scope, target.Key, verb, http.Request.Text(NodeRestriction.PodParameter), cancellationToken);
        }

        if (target.IsConnection || target.IsProxy)
        {
            await pipeline.AdmitConnectAsync(
                target.Key, target.Subresource!, ConnectOptions.Of(http.Request, target), caller, cancellationToken);
        }

        await ServeAllowedAsync(http, target, verb, caller, cancellationToken);
    }

    private async Task ServeForPodAsync(HttpContext http, RequestTarget target, string verb, Caller caller)
    {
        var selection = SelectionOf(http.Request, target);
        var pod = http.Request.Text(NodeRestriction.PodParameter);
        if (selection is not { Namespace: { } space, ExactName: { Length: > 0 } name })
        {
            throw ApiErrors.ForbiddenPath($"an agent may {verb} only one of the {target.Resource.Plural}: name its "
                + "namespace, and add fieldSelector=metadata.name=NAME");
        }

        await AuthorizeAsync();
        await (verb == "list" ? ListAsync(http, target, caller, http.RequestAborted)
            : watches.ServeAsync(http, selection, http.RequestAborted, AuthorizeAsync));

        ValueTask AuthorizeAsync() => nodes.CheckAsync(
            NodeScope.Of(caller)!.Value, new(target.Resource, space, name), "get", pod, http.RequestAborted);
    }

    private Task ServeAllowedAsync(
        HttpContext http, RequestTarget target, string verb, Caller caller, CancellationToken cancellationToken)
    {
        if (target.Subresource is { } name && subresources.TryGetValue(name, out var subresource))
        {
            return subresource(http, target, verb, caller);
        }

        if (target.Subresource == "binding"
            || (target.Resource.Plural == "bindings" && target.Resource.Group.Length == 0))
        {
            return BindAsync(http, target, caller, cancellationToken);
        }

        if (reviews.Handles(target.Resource)) return ReviewAsync(http, target, caller, cancellationToken);
        if (verb is not ("get" or "list" or "watch")) pipeline.Context.Staleness.RequireWritable();
        return compact.TryServe(http, target, verb) ?? verb switch
        {
            "get" => GetAsync(http, target, caller, cancellationToken),
            "list" => ListAsync(http, target, caller, cancellationToken),
            "watch" => watches.ServeAsync(
                http, pipeline.VisibleTo(caller, SelectionOf(http.Request, target)), cancellationToken),
            "create" => CreateAsync(http, target, caller, cancellationToken),
            "update" => UpdateAsync(http, target, caller, cancellationToken),
            "patch" => PatchAsync(http, target, caller, cancellationToken),
            "delete" => DeleteAsync(http, target, caller, cancellationToken),
            "deletecollection" => DeleteCollectionAsync(http, target, caller, cancellationToken),
            _ => throw ApiErrors.MethodNotAllowed(),
        };
    }

    private static void RequireVerb(RequestTarget target, string verb)
    {
        // POST applies to the collection; PUT and PATCH apply to a single object.
        var fits = verb switch
        {
            "create" => target.Name is null || target.Subresource is not null,
            "update" or "patch" => target.Name is not null,
            _ => true,
        };
        var verbs = target.Resource.Verbs;
        if (target.Subresource is { } name)
        {
            verbs = target.Resource.Subresources.First(subresource => subresource.Name == name).Verbs;
        }

        var asVerb = verb == "watch" && !verbs.Contains("watch") && verbs.Contains("list") ? "none" : verb;
        if (!fits || !verbs.Contains(asVerb)) throw ApiErrors.MethodNotAllowed();
    }

    private static Selection SelectionOf(HttpRequest request, RequestTarget target)
    {
        var fields = request.Text("fieldSelector");
        // A watch on a single object's path. The name comes first, where the client's selector cannot escape it.
        if (target.Name is { } name)
        {
            fields = fields.Length == 0 ? FieldSelector.ForName(name) : $"{FieldSelector.ForName(name)},{fields}";
        }

        return Selection.Parse(target.Resource, target.Namespace, request.Text("labelSelector"), fields);
    }

    private ResponseFormat FormatOf(HttpRequest request, ResourceDescriptor resource, bool isList) =>
        Negotiation.Choose(
            request, isList, isWatch: false, allowsShapes: true, media => responses.CanEncode(media, resource, isList));

    private async Task GetAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        var form = FormatOf(http.Request, target.Resource, isList: false);
        var found = await pipeline.GetAsync(target.Key, http.Request.FreshnessOfGet(), caller, cancellationToken);
        await responses.WriteAsync(http, 200, found, form);
    }

    private async Task ListAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        var form = FormatOf(http.Request, target.Resource, isList: true);
        var page = await pipeline.ListAsync(ListRequestOf(http.Request, target, caller), cancellationToken);
        if (page.DamagedCount > 0)
        {
            WarningHeaders.Add(http.Response, [$"{page.DamagedCount} {target.Resource.Plural} left out: their values"
                + " in the store are damaged; the server's log names the keys"]);
        }

        await responses.WriteAsync(http, page, target.Resource, form);
    }

    private ListRequest ListRequestOf(HttpRequest request, RequestTarget target, Caller caller)
    {
        _ = request.Number("timeoutSeconds");
        var freshness = request.FreshnessOfList();
        var limit = request.Number("limit");
        var next = request.Text("continue");
        // With resourceVersion=0, ignore limit, as kube-apiserver's watch cache does.
        if (freshness.Kind == FreshnessKind.Any && next.Length == 0) limit = null;
        var selection = pipeline.VisibleTo(caller, SelectionOf(request, target));
        return new ListRequest(selection, freshness, limit, next.Length == 0 ? null : next);
    }

    private async Task CreateAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        var form = FormatOf(http.Request, target.Resource, isList: false);
        using var sent = await bodies.ReadDocumentAsync(http.Request, target.Resource.Kind.Kind, cancellationToken);
        var @namespace = target.Namespace;
        // A POST without a namespace in the path uses the object's namespace.
        if (target.Resource.IsNamespaced && @namespace is null)
        {
            @namespace = sent.Content.Metadata().Text("namespace") is { Length: > 0 } named ? named : "default";
        }

        var request = http.Request.WriteRequest(caller, "CreateOptions", sent.Duplicates);
        var created = await WriteAsync(
            http, request, sent,
            () => pipeline.CreateAsync(target.Resource, @namespace, sent.TakeOrReparse, request, cancellationToken));
        await responses.WriteAsync(http, 201, created, form);
    }

    private async Task UpdateAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        var form = FormatOf(http.Request, target.Resource, isList: false);
        using var sent = await bodies.ReadDocumentAsync(http.Request, target.Resource.Kind.Kind, cancellationToken);
        var request = http.Request.WriteRequest(caller, "UpdateOptions", sent.Duplicates);
        var code = StatusCodes.Status200OK;
        var updated = await WriteAsync(http, request, sent, () => pipeline.UpdateAsync(
            target.Key, target.Subresource, sent.TakeOrReparse, request, cancellationToken,
            onCreate: () => code = StatusCodes.Status201Created));
        await responses.WriteAsync(http, code, updated, form);
    }

    /// <summary>Returns the patch type from the Content-Type.</summary>
    /// <exception cref="ApiException">415 for a media type that is not a patch.</exception>
    public static PatchKind PatchKindOf(HttpRequest request) => RequestBody.MediaTypeOf(request) switch
    {
        "application/json-patch+json" => PatchKind.Json,
        "application/merge-patch+json" => PatchKind.Merge,
        "application/strategic-merge-patch+json" => PatchKind.StrategicMerge,
        "application/apply-patch+yaml" => PatchKind.Apply,
        _ => throw ApiErrors.UnsupportedMediaType(
            "the body of the request was in an unknown format - accepted media types include:"
                + " application/json-patch+json, application/merge-patch+json, application/apply-patch+yaml,"
                + " application/strategic-merge-patch+json"),
    };

    private async Task PatchAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        var form = FormatOf(http.Request, target.Resource, isList: false);
        var kind = PatchKindOf(http.Request);
        using var patch = await bodies.ReadPatchAsync(http.Request, kind, cancellationToken);
        var request = http.Request.PatchRequest(caller, kind, patch.Duplicates);
        var isCreated = false;
        var patched = await WriteAsync(http, request, patch, () => kind == PatchKind.Apply
            ? ApplyAsync()
            : pipeline.PatchAsync(target.Key, target.Subresource, kind, patch.Content, request, cancellationToken));
        await responses.WriteAsync(http, isCreated ? 201 : 200, patched, form);

        async Task<ResourceObject> ApplyAsync()
        {
            (var applied, isCreated) = await pipeline.ApplyAsync(
                target.Key, target.Subresource, patch.Content, request, cancellationToken);
            return applied;
        }
    }

    // Releases the body as soon as the write completes, and adds the warnings to the response.
    private static async Task<ResourceObject> WriteAsync(
        HttpContext http, WriteRequest request, IDisposable sent, Func<Task<ResourceObject>> write)
    {
        try
        {
            return await write();
        }
        finally
        {
            sent.Dispose();
            // Warnings are useful on an error response too.
            WarningHeaders.Add(http.Response, request.Warnings);
        }
    }

    private async Task DeleteAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        var form = FormatOf(http.Request, target.Resource, isList: false);
        var options = await bodies.ReadOptionalAsync(http.Request, "DeleteOptions", cancellationToken);
        var request = http.Request.DeleteRequest(caller, options);
        if (!request.DryRun) await FullDiskDeletion.PrepareAsync(pipeline.Context, caller, cancellationToken);
        try
        {
            var result = await pipeline.DeleteAsync(target.Key, request, cancellationToken);
            WarningHeaders.Add(http.Response, request.Warnings);
            if (!result.IsGone || KindTable.RulesOf(target.Resource).IsDeletionAnsweredWithObject)
            {
                await responses.WriteAsync(http, 200, result.Object, form);
            }
            else await responses.WriteAsync(http, 200, Success(target.Resource, result.Object), form);
        }
        catch (ApiException)
        {
            WarningHeaders.Add(http.Response, request.Warnings);
            throw;
        }
    }

    private async Task DeleteCollectionAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        var form = FormatOf(http.Request, target.Resource, isList: true);
        var options = await bodies.ReadOptionalAsync(http.Request, "DeleteOptions", cancellationToken);
        var request = http.Request.DeleteRequest(caller, options);
        if (!request.DryRun) await FullDiskDeletion.PrepareAsync(pipeline.Context, caller, cancellationToken);
        var page = await pipeline.DeleteCollectionAsync(
            ListRequestOf(http.Request, target, caller), request, cancellationToken);
        WarningHeaders.Add(http.Response, request.Warnings.Distinct());
        await responses.WriteAsync(http, page, target.Resource, form);
    }

    private static JsonObject Success(ResourceDescriptor resource, ResourceObject deleted)
    {
        var details = new JsonObject { ["name"] = deleted.Name };
        if (resource.Group.Length > 0) details["group"] = resource.Group;
        details["kind"] = resource.Plural;
        details["uid"] = deleted.Uid;
        return new JsonObject
        {
            ["kind"] = "Status",
            ["apiVersion"] = "v1",
            ["metadata"] = new JsonObject(),
            ["status"] = "Success",
            ["details"] = details,
        };
    }

    private async Task BindAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        var form = Negotiation.Choose(
            http.Request, isList: false, isWatch: false, allowsShapes: false,
            media => responses.CanEncode(media, target.Resource, false));
        using var body = await bodies.ReadDocumentAsync(http.Request, "Binding", cancellationToken);
        var sent = body.Content;
        var name = target.Name ?? sent.Metadata().Text("name");
        if (sent.Metadata().Text("name") is { Length: > 0 } given && given != name)
        {
            throw ApiErrors.BadRequest($"name in URL does not match name in Binding object: {name}, {given}");
        }

        var node = sent.Object("target");
        if (node.Text("kind") is not ("" or "Node"))
        {
            var errors = new FieldErrors();
            errors.NotSupported("target.kind", node.Text("kind"), "Node", "<empty>");
            throw ApiErrors.Invalid(new GroupVersionKind("", "v1", "Binding"), name, errors);
        }

        var annotations = sent.Metadata().Object("annotations");
        var binding = new PodBinding(
            target.Namespace ?? "default", name, sent.Metadata().Text("uid"), node.Text("name"),
            annotations?.ToDictionary(entry => entry.Key, entry => annotations.Text(entry.Key)));
        await pipeline.BindAsync(binding, http.Request.WriteRequest(caller, "CreateOptions", []), cancellationToken);
        await responses.WriteSuccessAsync(http, form);
    }

    private async Task ReviewAsync(
        HttpContext http, RequestTarget target, Caller caller, CancellationToken cancellationToken)
    {
        var resource = target.Resource;
        var form = Negotiation.Choose(
            http.Request, isList: false, isWatch: false, allowsShapes: false,
            media => responses.CanEncode(media, resource, false));
        using var review = await bodies.ReadDocumentAsync(http.Request, resource.Kind.Kind, cancellationToken);
        DocumentReader.RequireKind(review.Content, resource.Kind);
        await responses.WriteAsync(http, 201, reviews.Review(resource, target.Namespace, review.Content, caller), form);
    }
}
