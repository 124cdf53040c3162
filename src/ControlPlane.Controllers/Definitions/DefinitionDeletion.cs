using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Views;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.Definitions;

/// <summary>
/// Deletes the objects of a terminating CRD and then removes its finalizer. Other CRDs that conflicted with its names
/// can then claim them.
/// </summary>
/// <remarks>
/// Like namespace deletion, reads from the API rather than a cache: the last object may have been created just before
/// the server started rejecting new ones.
/// </remarks>
internal sealed class DefinitionDeletion : KeyedController<string>
{
    // The poll interval while waiting for other controllers to remove their finalizers.
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly Informer _definitions;
    private readonly PlanExecutor _executor;

    public DefinitionDeletion(ControllerContext context, string name)
        : base(context, name, workers: 2)
    {
        _executor = new(context.Client, context.Events, name);
        _definitions = context.Informers.For(CustomResourceDefinition.Resource);
        _definitions.OnChange(OnDefinitionChanged);
    }

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) =>
        _definitions.WhenSynced(cancellationToken);

    protected override ResourceObject? ObjectOf(string key) => _definitions.Cache.Get(null, key);

    protected override async Task<SyncResult> SyncAsync(string key, CancellationToken cancellationToken)
    {
        if (_definitions.Cache.Get(null, key) is not { } item) return SyncResult.Done();
        var definition = item.As<CustomResourceDefinition>();
        if (!definition.Metadata.IsBeingDeleted) return await RetryNamesAsync(item, definition, cancellationToken);
        if (definition.Metadata.Finalizers?.Contains(CustomResourceDefinition.CleanupFinalizer) != true)
        {
            return SyncResult.Done();
        }

        if (CustomDefinition.Read(item)?.Stored is { } kind
            && !await DeleteAllAsync(item, kind, cancellationToken))
        {
            return SyncResult.Done(PollInterval);
        }

        var kept = definition.Metadata.Finalizers.Value.Remove(CustomResourceDefinition.CleanupFinalizer)
            .Select(finalizer => (JsonNode)finalizer);
        return await ExecuteAsync(item, new Plan().Patch(
            item, new() { ["metadata"] = new JsonObject { ["finalizers"] = new JsonArray([.. kept]) } }),
            cancellationToken);
    }

    private void OnDefinitionChanged(CacheChange change)
    {
        if (change.New?.As<CustomResourceDefinition>().Metadata.IsBeingDeleted == true) Queue.Add(change.Name.Name);
        if (!change.IsDeleted) return;
        var group = change.Old!.As<CustomResourceDefinition>().Spec.Group;
        foreach (var other in _definitions.Cache.All())
        {
            if (other.As<CustomResourceDefinition>().Spec.Group == group) Queue.Add(other.Name);
        }
    }

    // The server resolves name conflicts on every write of a CRD, even an empty patch.
    private async Task<SyncResult> RetryNamesAsync(
        ResourceObject item, CustomResourceDefinition definition, CancellationToken cancellationToken) =>
        definition.Status.Conditions.IsTrue("NamesAccepted")
            ? SyncResult.Done()
            : await ExecuteAsync(item, new Plan().Patch(item, []), cancellationToken);

    // Returns true if no objects remain.
    private async Task<bool> DeleteAllAsync(
        ResourceObject definition, ResourceDescriptor kind, CancellationToken cancellationToken)
    {
        while (true)
        {
            var objects = await Context.Client.ListAsync(kind, ListQuery.All, cancellationToken);
            if (objects.Items.Count == 0) return true;
            var plan = new Plan();
            foreach (var item in objects.Items)
            {
                if (!Lineage.Read(item.Content.Span).IsBeingDeleted) plan.Delete(item, DeletePropagation.Background);
            }

            if (plan.Steps.Count == 0) return false;

            // The cache may lack that the definition was removed and created again, with new objects.
            var current = await Context.Client.FindAsync(definition.Key, cancellationToken);
            if (current?.Uid != definition.Uid) return false;
            foreach (var rejected in (await _executor.ExecutePerObjectAsync(plan, cancellationToken))
                .OfType<PlanOutcome.Rejected>())
            {
                Context.ReportRejection(Name, definition, rejected);
                return false;
            }
        }
    }

    private async Task<SyncResult> ExecuteAsync(
        ResourceObject definition, Plan plan, CancellationToken cancellationToken)
    {
        var outcome = await _executor.ExecuteAsync(plan, cancellationToken);
        Context.ReportRejection(Name, definition, outcome);
        return outcome is PlanOutcome.Succeeded ? SyncResult.Done() : SyncResult.Failed();
    }
}
