using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Patches;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Controllers.Runtime.Plugins;

/// <summary>
/// Stores the <see cref="ReconcileOutcome"/> of one controller in its custom objects. Calls for one object must not
/// overlap.
/// </summary>
/// <param name="id">The reconciler's ID, which ends the annotation's name.</param>
internal sealed class OutcomeRecorder(ControllerContext context, string controller, string id)
{
    private const int ErrorLengthMax = 1024;

    // Each write causes another reconcile, so an error whose text changes every time must not be written every time.
    private static readonly TimeSpan RewriteInterval = TimeSpan.FromMinutes(1);

    private readonly string _annotation = ReconcileOutcome.AnnotationPrefix + id;
    private readonly ConcurrentDictionary<ResourceKey, TimeSpan> _failureWrittenAt = [];

    /// <summary>Returns why a plan has not had its whole effect, or null if nothing says so.</summary>
    public static string? ErrorOf(Plan plan, PlanOutcome outcome)
    {
        var rejections = outcome.RejectedGroups.Values.Prepend((outcome as PlanOutcome.Rejected)?.Rejection);
        var rejection = rejections.FirstOrDefault(one => one is { IsTransient: false });
        if (rejection is not null) return Describe(rejection);
        if (plan.Failures is [var failure, ..]) return ExceptionSite.Describe(failure.Error);
        return plan.Steps.OfType<PlanStep.Event>().FirstOrDefault(step => step.Reason == "CannotOwn")?.Message;
    }

    public static string Describe(WriteRejection rejection) =>
        $"the write of {rejection.Subject} was rejected: {rejection.Status.Message}";

    /// <param name="item">The object as it was reconciled.</param>
    /// <param name="error">Null for a success.</param>
    /// <returns>The object if it was written, or null.</returns>
    public async Task<ResourceObject?> RecordAsync(ResourceObject item, string? error, CancellationToken stop)
    {
        // An annotation would change a built-in object that is not the plug-in's own, and a Deployment's generation.
        if (ResourceFacts.Has(item.Resource.Kind)) return null;
        var document = item.ToDocument();
        var stored = ReconcileOutcome.Parse(document.TextOrNull("metadata", "annotations", _annotation));
        var generation = document.Number("metadata", "generation") ?? 0;
        var text = error is null ? null : Excerpt.Of(error, ErrorLengthMax);
        var isSameState = stored?.Generation == generation && (stored.Error is null) == (text is null);
        if (isSameState && (stored!.Error == text || WasWrittenRecently(item.Key))) return null;
        if (text is null) Forget(item.Key);
        else _failureWrittenAt[item.Key] = context.Time.GetUptime();
        var since = isSameState ? stored!.Since : context.Time.GetUtcNow();
        return await WriteAsync(item, new ReconcileOutcome(generation, text, since).Format(), stop);
    }

    /// <summary>Removes the outcome of an object that the controller no longer reconciles.</summary>
    public async Task<ResourceObject?> RemoveAsync(ResourceObject item, CancellationToken stop)
    {
        var hasOutcome = item.ToDocument().At("metadata", "annotations", _annotation) is not null;
        return hasOutcome ? await WriteAsync(item, null, stop) : null;
    }

    public void Forget(ResourceKey key) => _failureWrittenAt.TryRemove(key, out _);

    private bool WasWrittenRecently(ResourceKey key) =>
        _failureWrittenAt.TryGetValue(key, out var time) && context.Time.GetUptime() - time < RewriteInterval;

    private async Task<ResourceObject?> WriteAsync(ResourceObject item, string? text, CancellationToken stop)
    {
        // The UID is the only precondition, because the outcome names its generation.
        var annotations = new JsonObject { [_annotation] = text };
        var metadata = new JsonObject { ["uid"] = item.Uid, ["annotations"] = annotations };
        var patch = new JsonObject { ["metadata"] = metadata };
        try
        {
            return await context.Client.PatchAsync(
                item.Key, null, PatchKind.Merge, PlanExecutor.Encode(patch), new WriteQuery(controller), stop);
        }
        catch (ApiException rejection) when (rejection.Status.Code is 400 or 403 or 404 or 409 or 413 or 422)
        {
            // The object is gone, or a policy forbids the write. Any other error makes the reconcile repeat.
            context.Logger.LogDebug("cannot record the outcome of {Object}: {Reason}", item.Key, rejection.Message);
            return null;
        }
    }
}
