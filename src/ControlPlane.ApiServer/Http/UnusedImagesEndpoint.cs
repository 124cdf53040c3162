using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Images;
using ControlPlane.Store.States;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Serves <see cref="UnusedImages"/>.</summary>
internal sealed class UnusedImagesEndpoint(PipelineContext context)
{
    // All nodes share one scan of the workloads. If it misses a newer workload, its image is pulled again.
    private static readonly TimeSpan ScanLifetime = TimeSpan.FromMinutes(1);

    private readonly Lock _scanning = new();
    private HashSet<string>? _named;
    private TimeSpan _scannedAt;

    public async Task ServeAsync(HttpContext http)
    {
        http.Request.RequirePost();
        var images = UnusedImages.Read((await SmallBody.ReadAsync(http)).Document);
        var view = await context.Store.ReadAsync(http.RequestAborted);
        var removable = images.Where(image => image.IsExpired || LacksNamespace(image, view))
            .Where(image => !NamedImages(view).Overlaps([image.Name, image.Id]));
        var response = new JsonObject();
        response.SetTexts("removable", removable.Select(image => image.Name).ToList());
        await SmallBody.RespondAsync(http, response);
    }

    private static bool LacksNamespace(UnusedImage image, StoreView view) =>
        image.Name.Split('/') is [ImageTag.RegistryHost, var @namespace, _, ..]
        && view.Find(Namespace.Resource, null, @namespace) is null;

    private HashSet<string> NamedImages(StoreView view)
    {
        lock (_scanning)
        {
            if (_named is not null && context.Time.GetUptime() - _scannedAt < ScanLifetime) return _named;
            _scannedAt = context.Time.GetUptime();
            var templates = context.Kinds.Latest.All.Where(WorkloadTemplates.ExistIn)
                .SelectMany(resource => TemplatesOf(resource, view));
            var images = templates.Concat(PendingPods(view)).SelectMany(ImagesOf);
            return _named = [.. images.Distinct().SelectMany(NamesOf)];
        }
    }

    private IEnumerable<JsonObject> TemplatesOf(ResourceDescriptor resource, StoreView view)
    {
        var prefix = ObjectKeys.Prefix(resource, null);
        return from stored in view.Range(prefix, ObjectKeys.EndOf(prefix))
               let record = context.Values.Check(resource, stored)
               where record is not null
               from template in WorkloadTemplates.Of(StoredObjects.ToDocument(record), resource)
               select template.Pod;
    }

    // A pod may have no template, and holds its images on a node only once its containers start.
    private IEnumerable<JsonObject> PendingPods(StoreView view)
    {
        var prefix = ObjectKeys.Prefix(Pod.Resource, null);
        foreach (var stored in view.Range(prefix, ObjectKeys.EndOf(prefix)))
        {
            if (stored.Value.Span.IndexOf("\"Pending\""u8) < 0) continue;
            if (context.Values.Check(Pod.Resource, stored) is { } record) yield return StoredObjects.ToDocument(record);
        }
    }

    private static IEnumerable<string> ImagesOf(JsonObject pod) => pod.Items("spec", "initContainers")
        .Concat(pod.Items("spec", "containers")).Select(container => container.Text("image"));

    // With a digest, the tag does not matter.
    private static string[] NamesOf(string image)
    {
        try
        {
            var reference = ImageReference.Parse(image);
            return reference.Digest is null ? [$"{reference}"] : [$"{reference}", $"{reference with { Tag = null }}"];
        }
        catch (FormatException)
        {
            // No node can have it.
            return [];
        }
    }
}
