using System.Buffers;
using System.Collections.Concurrent;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Control;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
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

    private readonly WriteQuery _query = new(FieldManager: component);
    private readonly ChildApplier _applier = new(client, component);

    /// <summary>The custom kinds without a status subresource, whose status is written with the object.</summary>
    public IReadOnlySet<GroupVersionKind>? InlineStatusKinds { get; set; }

    /// <summary>Executes a plan for a single object. Stops at the first step that fails.</summary>
    public async Task<PlanOutcome> ExecuteAsync(Plan plan, CancellationToken cancellationToken)
    {
        var attempt = new Attempt();
        var steps = plan.Steps;
        for (var start = 0; start < steps.Count && !attempt.HasFailed;)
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
            var attempt = new Attempt();
            foreach (var step in steps)
            {
                try
                {
                    await ExecuteAsync(step, attempt, token);
                }
                catch (Exception error) when (!token.IsCancellationRequested)
                {
                    attempt.RecordRejection(steps.Key, ApiErrors.Internal(error.Message).Status, isCreate: false);
                }

                if (attempt.HasFailed) break;
            }

            outcomes.Add(attempt.Outcome);
        });
        return outcomes;
    }

    private static ResourceKey SubjectOf(PlanStep step) => step switch
    {
        PlanStep.Create create =>
            NameOf(create) is var (@namespace, name) ? new(create.Resource, @namespace, name) : default,
        PlanStep.Delete delete => delete.Key,
        PlanStep.Patch patch => patch.Key,
        PlanStep.Respond respond => respond.Offer,
        PlanStep.Event eventStep => eventStep.About,
        _ => throw new InvalidOperationException($"unknown step {step}"),
    };

    private static bool CanBatch(PlanStep first, PlanStep second) => (first, second) switch
    {
        (PlanStep.Create a, PlanStep.Create b) => a.Resource.Kind == b.Resource.Kind,
        (PlanStep.Delete a, PlanStep.Delete b) => a.Key.Resource.Kind == b.Key.Resource.Kind,
        (PlanStep.Respond, PlanStep.Respond) => true,
        // Two patches of one object, such as spec and status, must stay in order.
        (PlanStep.Patch a, PlanStep.Patch b) => a.Key.Resource.Kind == b.Key.Resource.Kind
            && a.Subresource == b.Subresource && a.Key != b.Key,
        _ => false,
    };

    private async Task ExecuteBatchesAsync(
        IReadOnlyList<PlanStep> steps, int start, int end, Attempt attempt, CancellationToken cancellationToken)
    {
        var size = steps[start] is PlanStep.Create ? FirstBatchSize : BatchSizeMax;
        while (start < end && !attempt.HasFailed)
        {
            var count = Math.Min(size, end - start);
            if (count == 1) await ExecuteAsync(steps[start], attempt, cancellationToken);
            else
            {
                await Task.WhenAll(
                    Enumerable.Range(start, count).Select(i => ExecuteAsync(steps[i], attempt, cancellationToken)));
            }

            start += count;
            size = Math.Min(size * 2, BatchSizeMax);
        }
    }

    private async Task ExecuteAsync(PlanStep step, Attempt attempt, CancellationToken cancellationToken)
    {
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
                    break;
                case PlanStep.Patch patch:
                    attempt.RecordWrite(await client.PatchAsync(patch.Key, SubresourceOf(patch), patch.Kind,
                        Encode(WithPrecondition(patch, attempt)), _query, cancellationToken), patch.ResourceVersion);
                    break;
                case PlanStep.Delete delete:
                    attempt.RecordWrite(await client.DeleteAsync(delete.Key,
                        new(delete.Propagation, delete.GracePeriodSeconds, delete.Uid, delete.ResourceVersion),
                        cancellationToken));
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
            var deletion = new PlanStep.Delete(patch.Key, patch.ReplacedUid!, null, null);
            await ExecuteAsync(deletion, attempt, cancellationToken);
            attempt.MarkOutdated();
        }
        catch (ApiException rejection)
        {
            HandleError(step, rejection, attempt);
        }
    }

    private async Task CreateAsync(PlanStep.Create create, Attempt attempt, CancellationToken cancellationToken)
    {
        var (@namespace, name) = NameOf(create);
        try
        {
            attempt.RecordWrite(await (create.IsApply
                ? _applier.CreateAsync(new(create.Resource, @namespace, name), create.Document, cancellationToken)
                : client.CreateAsync(
                    create.Resource, @namespace, Encode(create.Document), QueryOf(create), cancellationToken)));
            if (create.Announcement is { } announcement) events.Record(component, announcement);
        }
        catch (ApiException rejection) when (rejection.IsAlreadyExists)
        {
            // Names are deterministic, so the object may be ours and not yet in the cache. If it has another
            // controller, fail.
            var found = await client.GetAsync(new(create.Resource, @namespace, name), cancellationToken);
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

    private void HandleError(PlanStep step, ApiException rejection, Attempt attempt)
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
                attempt.RecordRejection(respond.Offer, rejection.Status, isCreate: false);
                break;
            case PlanStep.Patch patch:
                attempt.RecordRejection(patch.Key, rejection.Status, isCreate: false);
                break;
            case PlanStep.Delete delete:
                attempt.RecordRejection(delete.Key, rejection.Status, isCreate: false);
                break;
            case PlanStep.Create create:
                var (@namespace, name) = NameOf(create);
                attempt.RecordRejection(new(create.Resource, @namespace, name), rejection.Status, isCreate: true);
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

    private static JsonObject WithPrecondition(PlanStep.Patch patch, Attempt attempt)
    {
        if (patch.ResourceVersion is null) return patch.Body;
        var body = (JsonObject)patch.Body.DeepClone();
        if (body["metadata"] is not JsonObject metadata) body["metadata"] = metadata = [];
        metadata["resourceVersion"] = attempt.VersionAfter(patch.Key, patch.ResourceVersion);
        return body;
    }

    private static (string? Namespace, string Name) NameOf(PlanStep.Create create)
    {
        var metadata = create.Document["metadata"];
        return (create.Resource.IsNamespaced ? (string?)metadata?["namespace"] : null,
            (string?)metadata?["name"] ?? "");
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

    /// <summary>The accumulated result of the steps so far. Updated concurrently.</summary>
    private sealed class Attempt
    {
        private readonly ConcurrentDictionary<GroupVersionKind, long> _writes = [];
        private readonly ConcurrentDictionary<(ResourceKey Key, string Before), string> _versions = [];
        private volatile bool _isOutdated;
        private PlanOutcome.Rejected? _rejection;

        public bool HasFailed => _isOutdated || Volatile.Read(ref _rejection) is not null;

        public PlanOutcome Outcome
        {
            get
            {
                if (_rejection is not null) return _rejection;
                return _isOutdated ? new PlanOutcome.Outdated(_writes) : new PlanOutcome.Succeeded(_writes);
            }
        }

        public void RecordRevision(ResourceDescriptor resource, long revision) =>
            _writes.AddOrUpdate(resource.Kind, revision, (_, highest) => Math.Max(highest, revision));

        public void RecordWrite(ResourceObject written, string? before = null)
        {
            RecordRevision(written.Resource, written.ResourceVersion);
            if (before is not null)
            {
                _versions[(written.Key, before)] = written.ResourceVersion.ToString(CultureInfo.InvariantCulture);
            }
        }

        // A second step on the same object uses the version written by the first, which already passed the
        // precondition.
        public string VersionAfter(ResourceKey key, string before) =>
            _versions.GetValueOrDefault((key, before), before);

        public void MarkOutdated() => _isOutdated = true;

        // Report only the first rejection. The others in its batch have the same cause.
        public void RecordRejection(ResourceKey subject, ApiStatus status, bool isCreate) =>
            Interlocked.CompareExchange(ref _rejection, new(_writes, subject, status, isCreate), null);
    }
}
