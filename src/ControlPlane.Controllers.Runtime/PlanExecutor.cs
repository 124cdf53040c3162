using System.Buffers;
using System.Collections.Concurrent;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Events;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// Executes plans in order, running adjacent steps of the same type concurrently. Events are passed to the recorder and
/// not awaited.
/// </summary>
/// <param name="component">The field manager and event source.</param>
internal sealed class PlanExecutor(IResourceClient client, EventRecorder events, string component)
{
    // Slow start: batches grow 1, 2, 4 …, so an exhausted quota rejects a few creates instead of 500.
    private const int FirstBatchSize = 1;

    // An in-process write costs one Raft entry, and entries are batched. 64 fill a batch without starving other
    // objects.
    private const int BatchSizeMax = 64;

    // Admission needs many times an object's size, so large objects are created in smaller batches.
    private const int BatchBytesMax = 1 << 20;

    private readonly WriteQuery _query = new(FieldManager: component);
    private readonly ChildApplier _applier = new(client, component);
    private readonly ChildSuccession _succession = new(client, component);

    /// <summary>The custom kinds without a status subresource, whose status is written with the object.</summary>
    public IReadOnlySet<GroupVersionKind>? InlineStatusKinds { get; set; }

    /// <summary>
    /// Executes a plan for a single object. A rejection in an independent group ends that group. Any other failure ends
    /// the plan.
    /// </summary>
    public Task<PlanOutcome> ExecuteAsync(Plan plan, CancellationToken cancellationToken) =>
        ExecuteAsync(plan, heldGroups: null, cancellationToken);

    /// <summary>Executes a plan without the groups that are backing off.</summary>
    /// <param name="isOwnerDeleted">See <see cref="PlanAttempt.IsOwnerDeleted"/>.</param>
    public async Task<PlanOutcome> ExecuteAsync(
        Plan plan, IReadOnlySet<string>? heldGroups, CancellationToken cancellationToken,
        Func<bool>? isOwnerDeleted = null)
    {
        var attempt = new PlanAttempt(heldGroups) { IsOwnerDeleted = isOwnerDeleted };
        var steps = plan.Steps;
        for (var start = 0; start < steps.Count && !attempt.HasEnded;)
        {
            var end = start + 1;
            while (end < steps.Count && CanBatch(steps[start], steps[end])) end++;
            await ExecuteBatchesAsync(steps, start, end, attempt, cancellationToken);
            start = end;
        }

        return attempt.Outcome;
    }

    /// <summary>
    /// Executes a plan that covers many unrelated objects. Objects run concurrently, and each object's steps run in
    /// order until one fails.
    /// </summary>
    /// <returns>One outcome per object.</returns>
    public async Task<IReadOnlyCollection<PlanOutcome>> ExecutePerObjectAsync(
        Plan plan, CancellationToken cancellationToken)
    {
        var outcomes = new ConcurrentBag<PlanOutcome>();
        var bound = new ParallelOptions
        {
            MaxDegreeOfParallelism = BatchSizeMax,
            CancellationToken = cancellationToken,
        };
        await Parallel.ForEachAsync(plan.Steps.GroupBy(SubjectOf), bound, async (steps, token) =>
        {
            var attempt = new PlanAttempt();
            foreach (var step in steps)
            {
                try
                {
                    await ExecuteAsync(step, attempt, token);
                }
                catch (Exception error) when (!token.IsCancellationRequested)
                {
                    attempt.RecordRejection(new(steps.Key, "Update", ApiErrors.Internal(error.Message).Status), step);
                }

                if (attempt.HasEnded) break;
            }

            outcomes.Add(attempt.Outcome);
        });
        return outcomes;
    }

    private static ResourceKey SubjectOf(PlanStep step) => step switch
    {
        PlanStep.Create create => KeyOf(create),
        PlanStep.Delete delete => delete.Key,
        PlanStep.Patch patch => patch.Key,
        PlanStep.Respond respond => respond.Offer,
        PlanStep.Event eventStep => eventStep.About,
        _ => throw new InvalidOperationException($"unknown step {step}"),
    };

    private static bool CanBatch(PlanStep first, PlanStep second) => (first, second) switch
    {
        // A group waits for the ungrouped steps before it.
        _ when IsPrerequisite(first) != IsPrerequisite(second) => false,
        (PlanStep.Create a, PlanStep.Create b) => a.Resource.Kind == b.Resource.Kind,
        (PlanStep.Delete a, PlanStep.Delete b) => a.Key.Resource.Kind == b.Key.Resource.Kind,
        (PlanStep.Respond, PlanStep.Respond) => true,
        // Two patches of one object, such as spec and status, must stay in order.
        (PlanStep.Patch a, PlanStep.Patch b) => a.Key.Resource.Kind == b.Key.Resource.Kind
            && a.Subresource == b.Subresource && a.Key != b.Key,
        _ => false,
    };

    private static bool IsPrerequisite(PlanStep step) => step.Group is null || step.IsAssumed;

    private async Task ExecuteBatchesAsync(
        IReadOnlyList<PlanStep> steps, int start, int end, PlanAttempt attempt, CancellationToken cancellationToken)
    {
        var size = steps[start] is PlanStep.Create ? FirstBatchSize : BatchSizeMax;
        while (start < end && !attempt.HasEnded)
        {
            var batch = new List<PlanStep>();
            for (; start < end && batch.Count < size; start++)
            {
                if (attempt.TryBegin(steps[start])) batch.Add(steps[start]);
            }

            if (batch is [var only]) await ExecuteAsync(only, attempt, cancellationToken);
            else await Task.WhenAll(batch.Select(step => ExecuteAsync(step, attempt, cancellationToken)));
            size = Math.Min(size * 2, BatchSizeMax);
            if (batch is not [PlanStep.Create, ..]) continue;
            size = Math.Clamp(BatchBytesMax / attempt.LargestBytes, 1, size);
            if (attempt.IsOwnerDeleted?.Invoke() == true) attempt.MarkOutdated();
        }
    }

    private async Task ExecuteAsync(PlanStep step, PlanAttempt attempt, CancellationToken cancellationToken)
    {
        if (step is PlanStep.Create { Build: { } build } deferred) step = deferred with { Document = build() };
        try
        {
            switch (step)
            {
                case PlanStep.Create create:
                    await CreateAsync(create, attempt, cancellationToken);
                    break;
                case PlanStep.Patch { Configuration: not null, ResourceVersion: { } version } child:
                    attempt.RecordWrite(
                        await _applier.UpdateAsync(child, attempt.VersionAfter(child.Key, version), cancellationToken),
                        version);
                    attempt.RecordChange(child.Key, WriteVerb.Patch);
                    break;
                case PlanStep.Patch patch:
                    attempt.RecordWrite(await client.PatchAsync(patch.Key, SubresourceOf(patch), patch.Kind,
                        Encode(WithPrecondition(patch, attempt)), _query, cancellationToken), patch.ResourceVersion);
                    var verb = patch.Subresource == "status" ? WriteVerb.PatchStatus : WriteVerb.Patch;
                    attempt.RecordChange(patch.Key, verb);
                    break;
                case PlanStep.Delete delete:
                    attempt.RecordWrite(await client.DeleteAsync(delete.Key,
                        new(delete.Propagation, delete.GracePeriodSeconds, delete.Uid, delete.ResourceVersion),
                        cancellationToken));
                    attempt.RecordChange(delete.Key, WriteVerb.Delete);
                    break;
                case PlanStep.Respond(var offer, var response):
                    var closed = await client.RespondToOfferAsync(offer, response, _query, cancellationToken);
                    attempt.RecordWrite(closed);
                    if (response.Pods.Count > 0) attempt.RecordRevision(Pod.Resource, closed.ResourceVersion);
                    break;
                case PlanStep.Event eventStep:
                    events.Record(component, eventStep);
                    break;
                case PlanStep.Call:
                    // The controller executes calls after all other steps.
                    break;
                default:
                    throw new InvalidOperationException($"{step} must be resolved before it can be executed");
            }
        }
        catch (ApiException rejection) when (
            rejection.Status.IsAboutFixedFields && step is PlanStep.Patch { ReplacedUid: not null })
        {
            var patch = (PlanStep.Patch)step;
            await MakeRoomAsync(patch, [(patch.Key, patch.ReplacedUid!)], attempt, cancellationToken);
        }
        catch (ApiException rejection)
        {
            // An old child's successor may be in the blocked group.
            var obstacles = step is PlanStep.Create rejected && !attempt.HasBlockedGroup
                ? await _succession.ObstaclesAsync(rejected, rejection.Status, cancellationToken)
                : [];
            if (obstacles.Count == 0) HandleError(step, rejection, attempt);
            else await MakeRoomAsync(step, obstacles.Select(old => (old.Key, old.Uid)), attempt, cancellationToken);
        }
    }

    // Deletes the objects that are in a step's way. The next reconcile repeats the step.
    private async Task MakeRoomAsync(PlanStep step, IEnumerable<(ResourceKey Key, string Uid)> obstacles,
        PlanAttempt attempt, CancellationToken cancellationToken)
    {
        foreach (var (key, uid) in obstacles)
        {
            var deletion = new PlanStep.Delete(key, uid, null, null) { Group = step.Group };
            await ExecuteAsync(deletion, attempt, cancellationToken);
            if (attempt.HasEnded || !attempt.TryBegin(deletion)) return;
        }

        attempt.MarkOutdated();
    }

    private async Task CreateAsync(PlanStep.Create create, PlanAttempt attempt, CancellationToken cancellationToken)
    {
        var key = KeyOf(create);
        var body = Encode(create.Document);
        attempt.RecordSize(body.Length);
        try
        {
            attempt.RecordWrite(await (create.IsApply
                ? _applier.CreateAsync(key, create.Document, cancellationToken)
                : client.CreateAsync(create.Resource, key.Namespace, body, QueryOf(create), cancellationToken)));
            if (key.Name.Length > 0) attempt.RecordChange(key, WriteVerb.Create);
            if (create.Announcement is { } announcement) events.Record(component, announcement);
        }
        catch (ApiException rejection) when (rejection.IsAlreadyExists)
        {
            // Names are deterministic, so the object may be ours and not yet in the cache. If it has another
            // controller, fail.
            var found = await client.GetAsync(key, cancellationToken);
            if (Lineage.Read(found.Content.Span).ControllerUid != ControllerUidOf(create.Document)) throw;
            attempt.RecordWrite(found);
        }
    }

    private string? SubresourceOf(PlanStep.Patch patch) =>
        InlineStatusKinds?.Contains(patch.Key.Resource.Kind) == true && patch.Subresource == "status"
            ? null
            : patch.Subresource;

    private WriteQuery QueryOf(PlanStep.Create create) =>
        long.TryParse(create.OwnerVersion, NumberStyles.None, CultureInfo.InvariantCulture, out var version)
            ? _query with { OwnerVersion = version }
            : _query;

    private void HandleError(PlanStep step, ApiException rejection, PlanAttempt attempt)
    {
        switch (step)
        {
            case PlanStep.Delete { ResourceVersion: not null } when rejection.IsConflict:
                attempt.MarkOutdated();
                break;
            case PlanStep.Delete when rejection.IsNotFound || rejection.IsConflict:
                // Already deleted, or recreated with another UID. Either way the target no longer exists.
                break;
            case PlanStep.Create { OwnerVersion: not null } when rejection.IsConflict:
            case PlanStep.Respond when rejection.IsConflict:
            case PlanStep.Patch when rejection.IsNotFound || rejection.IsConflict:
                attempt.MarkOutdated();
                break;
            case PlanStep.Respond respond:
                attempt.RecordRejection(new(respond.Offer, "Update", rejection.Status), step);
                break;
            case PlanStep.Patch patch:
                attempt.RecordRejection(new(patch.Key, "Update", rejection.Status), step);
                break;
            case PlanStep.Delete delete:
                attempt.RecordRejection(new(delete.Key, "Delete", rejection.Status), step);
                break;
            case PlanStep.Create create:
                var rejected = new WriteRejection(KeyOf(create), "Create", rejection.Status)
                {
                    IsReported = create.Announcement is not null,
                    SizeBytes = Encode(create.Document).Length,
                };
                attempt.RecordRejection(rejected, step);
                if (create.Announcement is { } announcement)
                {
                    events.Record(component, announcement with
                    {
                        Type = "Warning",
                        Reason = "FailedCreate",
                        Message = $"Error creating: {rejection.Status.Message}",
                    });
                }

                break;
        }
    }

    private static JsonObject WithPrecondition(PlanStep.Patch patch, PlanAttempt attempt)
    {
        if (patch.ResourceVersion is null) return patch.Body;
        var body = (JsonObject)patch.Body.DeepClone();
        if (body["metadata"] is not JsonObject metadata) body["metadata"] = metadata = [];
        metadata["resourceVersion"] = attempt.VersionAfter(patch.Key, patch.ResourceVersion);
        return body;
    }

    private static ResourceKey KeyOf(PlanStep.Create create)
    {
        var metadata = create.Document["metadata"];
        var @namespace = create.Resource.IsNamespaced ? (string?)metadata?["namespace"] : null;
        return new(create.Resource, @namespace, (string?)metadata?["name"] ?? "");
    }

    private static string? ControllerUidOf(JsonObject document) =>
        (string?)(document["metadata"]?["ownerReferences"] as JsonArray)
            ?.FirstOrDefault(owner => (bool?)owner?["controller"] == true)?["uid"];

    internal static ReadOnlyMemory<byte> Encode(JsonObject document)
    {
        var buffer = new ArrayBufferWriter<byte>(1024);
        using (var writer = new Utf8JsonWriter(buffer)) document.WriteTo(writer);
        return buffer.WrittenMemory;
    }
}
