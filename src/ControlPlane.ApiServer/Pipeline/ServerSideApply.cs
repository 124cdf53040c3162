using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Writes;

namespace ControlPlane.ApiServer.Pipeline;

/// <summary>Runs an apply as an update, or as a create if the object does not exist.</summary>
internal static class ServerSideApply
{
    // Each further attempt needs another client to create and delete the object in between.
    private const int AttemptsMax = 5;

    /// <returns>The object, and whether the apply created it.</returns>
    public static async Task<(ResourceObject Object, bool IsCreated)> ApplyAsync(
        this ApiPipeline pipeline,
        ResourceKey key,
        string? subresource,
        JsonNode patch,
        WriteRequest request,
        CancellationToken cancellationToken)
    {
        var configuration = ConfigurationOf(patch, request);
        request = request with { Tracking = TrackingMode.Recorded };
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                return (await pipeline.ChangeAsync(key, subresource, request, Merge, cancellationToken), false);
            }
            catch (ApiException absent) when (
                absent.IsNotFound && subresource is null && absent.Status.Details?.Kind == key.Resource.Plural)
            {
                if (configuration.Text("metadata", "uid") is { Length: > 0 } uid)
                {
                    throw ApiErrors.Conflict(key.Resource, key.Name,
                        $"uid mismatch: the provided object specified UID {uid}, and no existing object was found");
                }
            }

            try
            {
                return (await pipeline.CreateAsync(key, () => Merge(null), request, cancellationToken), true);
            }
            catch (ApiException raced) when (raced.IsAlreadyExists && attempt < AttemptsMax)
            {
                // Created concurrently, so merge into that object.
                continue;
            }
        }

        JsonObject Merge(JsonObject? live)
        {
            var merged = request.ManagerOf(pipeline.Current(key.Resource), subresource, pipeline.Context.Now)
                .Apply(live, configuration, request.Force);
            if (live is null) merged.Metadata().Remove("resourceVersion");
            return merged;
        }
    }

    /// <summary>Checks that a request can be an apply, and returns its configuration.</summary>
    /// <exception cref="ApiException">422 without a field manager; 400 if the patch is not an object.</exception>
    public static JsonObject ConfigurationOf(JsonNode patch, WriteRequest request)
    {
        if (request.FieldManager is not { Length: > 0 })
        {
            var errors = new FieldErrors();
            errors.Required("fieldManager", "is required for apply patch");
            throw ApiErrors.Invalid(new GroupVersionKind("meta.k8s.io", "v1", "PatchOptions"), "", errors);
        }

        return patch as JsonObject
            ?? throw ApiErrors.BadRequest("error decoding patch: an apply patch is an object with apiVersion and kind");
    }
}
