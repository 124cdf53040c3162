using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Writes;

namespace ControlPlane.ApiServer.Pipeline;

/// <summary>Writes to the <c>scale</c> subresource, over HTTP and in process.</summary>
internal static class ScaleWrites
{
    /// <param name="change">Returns the wanted Scale for the current one.</param>
    /// <returns>The scaled object, not its Scale.</returns>
    public static Task<ResourceObject> ScaleAsync(
        this ApiPipeline pipeline,
        ResourceKey key,
        WriteRequest request,
        Func<JsonObject, JsonObject> change,
        bool isApply,
        CancellationToken cancellationToken) =>
        pipeline.ChangeAsync(key, null, request with { Tracking = TrackingMode.Recorded, IsScale = true },
        existing =>
        {
            var paths = Scales.PathsOf(key.Resource);
            var scale = Scales.Of(existing, key.Resource);
            var updated = (JsonObject)existing.DeepClone();
            var wanted = request.ManagerOf(key.Resource, "scale", pipeline.Context.Now)
                .Scale(updated, paths.SpecReplicas.AsSpan(), scale, change(scale), isApply ? request.Force : null);
            Scales.SetReplicas(updated, wanted, key.Resource);
            // Apply the caller's preconditions, if any.
            var metadata = updated.Metadata();
            var given = wanted.Metadata();
            metadata.Remove("resourceVersion");
            foreach (var field in (ReadOnlySpan<string>)["resourceVersion", "uid"])
            {
                if (given.Text(field) is { Length: > 0 } expected) metadata[field] = expected;
            }

            return updated;
        }, cancellationToken);
}
