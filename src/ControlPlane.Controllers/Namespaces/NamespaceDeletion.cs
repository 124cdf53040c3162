using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Definitions;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.Namespaces;

/// <summary>Deletes the pods of a terminating namespace, then its other content, and finalizes it.</summary>
/// <remarks>
/// Not a plain reconciler, because caches are not sufficient: the last object may have been created just before the
/// server started rejecting new ones, and a stale cache would let the namespace be removed with that object still in
/// it. So the controller lists from the API after the namespace has become terminating.
/// </remarks>
internal sealed class NamespaceDeletion : KeyedController<string>
{
    private const string OwnFinalizer = "kubernetes";

    // Deleting a namespace is the remedy for a server that is short of memory, so only one page is in progress.
    private const int PageSize = 500;

    // Pods take seconds to terminate, so polling more often is pointless.
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly Informer _namespaces;
    private readonly ImmutableArray<ResourceDescriptor> _kinds;
    private readonly PlanExecutor _executor;

    public NamespaceDeletion(
        ControllerContext context, string name, IEnumerable<ResourceDescriptor> resources, TimeSpan delay)
        : base(context, name, workers: 2)
    {
        _kinds = [.. resources.Where(resource =>
            resource.IsNamespaced && resource.Verbs.Contains("list") && resource.Verbs.Contains("delete"))];
        _executor = new(context.Client, context.Events, name);
        _namespaces = context.Informers.For(Namespace.Resource);
        _namespaces.OnChange(change =>
        {
            if (change.New?.As<Namespace>().IsTerminating == true) Queue.AddAfter(change.Name.Name, delay);
        });
    }

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) =>
        _namespaces.WhenSynced(cancellationToken);

    protected override ResourceObject? ObjectOf(string key) => _namespaces.Cache.Get(null, key);

    protected override async Task<SyncResult> SyncAsync(string key, CancellationToken cancellationToken)
    {
        if (_namespaces.Cache.Get(null, key)?.As<Namespace>() is not { IsTerminating: true } @namespace)
        {
            return SyncResult.Done();
        }

        // Pods go first, as in Kubernetes: until they have stopped, they need their NetworkPolicies and accounts.
        var pods = await ListAsync(Pod.Resource, key, cancellationToken);
        var kinds = pods.Any(NamespaceContent.DelaysOthers) ? [Pod.Resource] : await KindsAsync(cancellationToken);
        var remaining = new List<ResourceObject>();
        var rejected = new List<PlanOutcome.Rejected>();
        var isEmpty = true;
        foreach (var kind in kinds)
        {
            var content = kind == Pod.Resource ? pods : await ListAsync(kind, key, cancellationToken);
            if (content.Count == 0) continue;
            isEmpty = false;

            // The cache may lack that the namespace was created again. The content would then be the new one's.
            var current = await Context.Client.FindAsync<Namespace>(null, key, cancellationToken);
            if (current?.Metadata.Uid != @namespace.Metadata.Uid) return SyncResult.Done();
            foreach (var page in content.Chunk(PageSize))
            {
                var plan = NamespaceContent.DeleteAll(page);
                var outcomes = await _executor.ExecutePerObjectAsync(plan, cancellationToken);
                var denials = outcomes.OfType<PlanOutcome.Rejected>().ToList();
                rejected.AddRange(denials);
                remaining.AddRange(NamespaceContent.Remaining(page, denials));
            }
        }

        if (isEmpty)
        {
            await FinalizeAsync(key, cancellationToken);
            return SyncResult.Done();
        }

        foreach (var denial in rejected) Context.Logger.Rejected(Name, denial.Subject, denial.Status.Message);
        var report = NamespaceContent.Report(@namespace, remaining, rejected, Context.Time.GetUtcNow());
        Context.ReportRejection(Name, ObjectOf(key), await _executor.ExecuteAsync(report, cancellationToken));
        return rejected.Count > 0 ? SyncResult.Failed() : SyncResult.Done(PollInterval);
    }

    private async Task<List<ResourceDescriptor>> KindsAsync(CancellationToken cancellationToken)
    {
        var custom = await CustomKindInformers.ReadAsync(Context.Client, cancellationToken);
        return [.. _kinds, .. custom.Where(kind => kind.IsNamespaced)];
    }

    private async Task<IReadOnlyList<ResourceObject>> ListAsync(
        ResourceDescriptor kind, string @namespace, CancellationToken cancellationToken)
    {
        try
        {
            return (await Context.Client.ListAsync(kind, new(@namespace), cancellationToken)).Items;
        }
        catch (ApiException rejection) when (rejection.Status.Code is 404 or 405)
        {
            // The kind is not persisted, such as a review.
            return [];
        }
    }

    private async Task FinalizeAsync(string name, CancellationToken cancellationToken)
    {
        try
        {
            var key = new ResourceKey(Namespace.Resource, null, name);
            var document = (await Context.Client.GetAsync(key, cancellationToken)).ToDocument();
            if (document["metadata"]?["deletionTimestamp"] is null || document["spec"] is not JsonObject spec) return;
            var others = (spec["finalizers"] as JsonArray ?? []).Where(finalizer => (string?)finalizer != OwnFinalizer)
                .Select(finalizer => finalizer?.DeepClone());
            spec["finalizers"] = new JsonArray([.. others]);
            await Context.Client.UpdateAsync(key, "finalize", PlanExecutor.Encode(document), new(FieldManager: Name),
                cancellationToken);
        }
        catch (ApiException rejection) when (rejection.IsNotFound)
        {
            // Another client has already finalized it.
            Context.Logger.FinalizedElsewhere(Name, name);
        }
    }
}
