using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;

namespace ControlPlane.Controllers.Runtime.Plugins;

/// <summary>
/// Runs a plug-in's reconciler. To the runtime of the built-in ones it adds external calls, the finalizer, server-side
/// apply of children, and the isolation of objects that hang or crash the process.
/// </summary>
internal sealed class PluginController<T, TReconciler> : ReconcilerController<T, TReconciler>
    where T : class, IResource<T>
    where TReconciler : IReconciler<T>
{
    private readonly TReconciler _reconciler;
    private readonly string _id;
    private readonly FaultIsolator _faults;
    private readonly CallRunner _calls;
    private readonly OutcomeRecorder _outcomes;
    private readonly Func<ResourceObject, bool>? _concerns = TReconciler.Interest.Concerns;
    private readonly IReadOnlyDictionary<GroupVersionKind, ListQuery> _queries = TReconciler.Interest.Queries;
    private readonly (IFinalizer<T> Code, string Name)? _finalizer;

    /// <param name="name">Distinguishes it from the plug-in's other controllers of the same kind.</param>
    public PluginController(
        ControllerContext context, PluginContext plugin, string name, TReconciler reconciler, int workers)
        : base(context, reconciler, workers)
    {
        _reconciler = reconciler;
        _faults = plugin.Faults;
        _id = PluginContext.SlugOf($"{plugin.Name}.{name}");
        _calls = new(context, plugin.Name, Name, $"controlplane.dev/results.{_id}");
        _outcomes = new(context, Name, _id);
        ChildAnnotation = ChildAnnotations.Of(_id);
        Executor.InlineStatusKinds = plugin.InlineStatusKinds;
        if (reconciler is not IFinalizer<T> code) return;
        var finalizer = code.FinalizerName ?? $"controlplane.dev/{_id}";
        _finalizer = (code, finalizer);
        // An object that no longer matches the interest's predicate must still lose the finalizer.
        context.Informers.For(T.Resource).OnChange(change =>
        {
            if (change.New is { } item && Lineage.Read(item.Content.Span) is { IsBeingDeleted: true } lineage
                && lineage.Finalizers.Contains(finalizer))
            {
                Queue.Add(change.Name);
            }
        });
    }

    /// <summary>Marks the children that this reconciler declares, and so may delete.</summary>
    public string ChildAnnotation { get; init; }

    protected override async Task<SyncResult> SyncAsync(ObjectName key, CancellationToken cancellationToken)
    {
        if (DelayOf(key) is { } remaining) return SyncResult.Done(remaining, keepsBackoff: true);

        var world = await SnapshotAsync(key, cancellationToken);
        var resourceKey = new ResourceKey(T.Resource, key.Namespace, key.Name);
        var subject = SubjectOf(key);
        if (world.Find(resourceKey) is not { } item)
        {
            Forget(key);
            _calls.Forget(resourceKey);
            _outcomes.Forget(resourceKey);
            _faults.Forget(_id, subject);
            return SyncResult.Done();
        }

        var lineage = Lineage.Read(item.Content.Span);
        if (_finalizer is { Name: var finalizer } && !lineage.Finalizers.Contains(finalizer))
        {
            // Reconcile only after the finalizer is stored, so that nothing is created that would not be cleaned up.
            return lineage.IsBeingDeleted || _concerns?.Invoke(item) == false ? SyncResult.Done()
                : await SetFinalizersAsync(key, item, [.. lineage.Finalizers, finalizer], world, cancellationToken);
        }

        var document = item.ToDocument();
        var work = new PluginWork(_id, subject, VersionOf(item, document, lineage));
        if (!_faults.TryBegin(work, out var delay, out var problem))
        {
            if (problem is null) return SyncResult.Done(delay, keepsBackoff: true);
            Context.ReportProblem(Name, item, "SetAside", problem);
            await RecordOutcomeAsync(key, item, problem, cancellationToken);
            return SyncResult.Done(delay, keepsBackoff: true);
        }

        try
        {
            world.FieldManager = Name;
            world.ChildAnnotation = ChildAnnotation;
            world.Queries = _queries;
            world.Results = await _calls.ResultsOfAsync(item, document, cancellationToken);
            return await ReconcileAsync(key, item, work, world, cancellationToken);
        }
        catch (Exception error) when (!cancellationToken.IsCancellationRequested && ConcernsObject(error))
        {
            await RecordOutcomeAsync(key, item, ExceptionSite.Describe(error), cancellationToken);
            throw;
        }
        finally
        {
            _faults.End(work);
        }
    }

    protected override void ReportRejection(ObjectName key, WriteRejection rejected, TimeSpan delay)
    {
        Context.Logger.PluginWriteRejected(Name, rejected.Subject, delay.TotalSeconds, rejected.Status.Message);
        if (ObjectOf(key) is not { } item) return;
        Context.Events.RecordWarning(Name, item, "WriteRejected", OutcomeRecorder.Describe(rejected));
    }

    private static string SubjectOf(ObjectName key) => $"{T.Resource.Kind.Kind} {key}";

    // Ignores the status and metadata, which other controllers change all the time.
    private static string VersionOf(ResourceObject item, JsonObject document, Lineage lineage)
    {
        var content = document.Number("metadata", "generation")?.ToString(CultureInfo.InvariantCulture)
            ?? Convert.ToHexStringLower(SHA256.HashData(PlanExecutor.Encode(new(
                from field in document
                where field.Key is not ("apiVersion" or "kind" or "metadata" or "status")
                select KeyValuePair.Create(field.Key, field.Value?.DeepClone()))).Span));
        return $"{item.Uid} {content} {lineage.IsBeingDeleted}";
    }

    private static List<PlanStep.Call> OpenCalls(Plan plan, World world)
    {
        var calls = plan.Steps.OfType<PlanStep.Call>().DistinctBy(call => (call.Key, call.Input)).ToList();
        // Each would replace the other's result, without end.
        if (calls.CountBy(call => call.Key).FirstOrDefault(count => count.Value > 1).Key is { } key)
        {
            throw new InvalidOperationException(
                $"two calls have the key \"{key}\" and different inputs: give each call its own key");
        }

        return calls.FindAll(call => world.CallResult(call.Key, call.Input) is null);
    }

    private async Task<SyncResult> ReconcileAsync(
        ObjectName key, ResourceObject item, PluginWork work, CacheWorld world, CancellationToken cancellationToken)
    {
        var cleanup = Lineage.Read(item.Content.Span).IsBeingDeleted ? _finalizer : null;
        var plan = await _faults.ReconcileAsync(
            work,
            () => (cleanup is { Code: var code }
                ? code.Finalize(item.As<T>(), world)
                : _reconciler.Reconcile(item.As<T>(), world)).Expand(world),
            cancellationToken);
        // It timed out. The next sync reports that.
        if (plan is null) return SyncResult.Done(TimeSpan.Zero);

        var calls = OpenCalls(plan, world);
        var outcome = await Executor.ExecuteAsync(plan, world.HeldGroups, cancellationToken);
        var result = ResultOf(key, plan, outcome, world);
        var error = OutcomeRecorder.ErrorOf(plan, outcome);

        // A plan that has left out what was rejected earlier, or that waits for a call, proves nothing.
        var isWhole = outcome is PlanOutcome.Succeeded { RejectedGroups.Count: 0 } && world.MayCreate
            && world.HeldGroups is not { Count: > 0 } && calls.Count == 0;
        if (error is not null || isWhole) await RecordOutcomeAsync(key, item, error, cancellationToken);
        if (outcome is not PlanOutcome.Succeeded) return result;
        calls.RemoveAll(IsBlocked);

        // Run external calls last, so that a slow one does not delay the rest of the plan. The plan itself may have
        // deleted the object by then, if the reconciler manages a finalizer of its own.
        var evenIfDeleted = _finalizer is null && outcome.Writes.ContainsKey(T.Resource.Kind);
        var isOutdated = false;
        foreach (var call in calls)
        {
            using var tracked = _faults.TrackCall(work);
            var latest = await _calls.RunAsync(item, call, evenIfDeleted, cancellationToken);
            if (latest is null) isOutdated = true;
            else AwaitInCache(key, latest);
        }

        if (isOutdated) return SyncResult.Failed();
        if (calls.Count > 0)
        {
            Queue.Add(key);
            return result;
        }

        _faults.Forget(work.Controller, work.Subject);
        if (cleanup is not { Name: var finalizer } || result.HasFailed || plan.ReconcileAfter is not null
            || plan.Steps.Any(IsBlocked))
        {
            return result;
        }

        // The plan may have changed the object, so read the finalizers again.
        if (await Context.Client.FindAsync(item.Key, cancellationToken) is not { } live || live.Uid != item.Uid)
        {
            return result;
        }

        var others = Lineage.Read(live.Content.Span).Finalizers.Remove(finalizer);
        return await SetFinalizersAsync(key, live, [.. others], world, cancellationToken);

        bool IsBlocked(PlanStep step) => step.Group is { } group
            && (outcome.RejectedGroups.ContainsKey(group) || world.HeldGroups?.Contains(group) == true);
    }

    private async Task RecordOutcomeAsync(
        ObjectName key, ResourceObject item, string? error, CancellationToken cancellationToken)
    {
        var written = _concerns?.Invoke(item) == false
            ? await _outcomes.RemoveAsync(item, cancellationToken)
            : await _outcomes.RecordAsync(item, error, cancellationToken);
        if (written is not null) AwaitInCache(key, written);
    }

    // The write's watch event enqueues the object again.
    private async Task<SyncResult> SetFinalizersAsync(
        ObjectName key, ResourceObject item, string[] finalizers, CacheWorld world, CancellationToken cancellationToken)
    {
        var list = new JsonArray([.. finalizers.Select(name => (JsonNode)name)]);
        var plan = new Plan().Patch(item, new() { ["metadata"] = new JsonObject { ["finalizers"] = list } });
        return ResultOf(key, plan, await Executor.ExecuteAsync(plan, cancellationToken), world);
    }
}
