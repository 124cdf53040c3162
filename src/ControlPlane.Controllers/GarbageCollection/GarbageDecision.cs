using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.GarbageCollection;

/// <summary>The state of an owner.</summary>
internal enum OwnerState
{
    /// <summary>The owner exists, or its absence cannot be confirmed. Its dependents are kept.</summary>
    Present,

    /// <summary>A live read confirmed that the owner no longer exists.</summary>
    Absent,

    /// <summary>The owner is in foreground deletion and is waiting for its dependents to be deleted.</summary>
    Waiting,
}

/// <summary>Plans the garbage collection of one object, given its owners and dependents. Pure.</summary>
internal static class GarbageDecision
{
    /// <param name="owners">One state per owner reference, in order. May be empty for a terminating object.</param>
    /// <param name="dependents">The objects of any kind that reference it as an owner.</param>
    public static Plan For(ResourceObject item, Lineage lineage,
        IReadOnlyList<OwnerState> owners, IReadOnlyList<ResourceObject> dependents)
    {
        if (lineage.WaitsForOrphaning) return OrphanDependents(item, lineage, dependents);
        if (lineage.WaitsForDependents) return WaitForDependents(item, lineage, dependents);
        return lineage.IsBeingDeleted || owners.Count == 0 ? new() : CheckOwners(item, lineage, owners, dependents);
    }

    /// <summary>
    /// Returns the UIDs of the objects that are waiting, directly or transitively, for this object's deletion. The
    /// object must not wait for them in turn, because the owner references form a cycle.
    /// </summary>
    /// <param name="findOwner">Resolves an object's owner reference, or returns null.</param>
    public static HashSet<string> WaitingOwners(
        ResourceObject item, Func<OwnerReference, ResourceObject, ResourceObject?> findOwner)
    {
        var waiting = new HashSet<string>();
        var open = new Stack<ResourceObject>([item]);
        while (open.TryPop(out var dependent))
        {
            foreach (var reference in Lineage.Read(dependent.Content.Span).Owners)
            {
                if (reference.BlockOwnerDeletion != true || findOwner(reference, dependent) is not { } owner) continue;
                if (Lineage.Read(owner.Content.Span).WaitsForDependents && waiting.Add(owner.Uid)) open.Push(owner);
            }
        }

        return waiting;
    }

    private static Plan OrphanDependents(ResourceObject item, Lineage lineage, IReadOnlyList<ResourceObject> dependents)
    {
        var plan = new Plan();
        foreach (var dependent in dependents)
        {
            RemoveOwnerReferences(
                plan, dependent, Lineage.Read(dependent.Content.Span), owner => owner.Uid == item.Uid);
        }

        return RemoveFinalizer(plan, item, lineage, Lineage.OrphanFinalizer);
    }

    private static Plan WaitForDependents(
        ResourceObject item, Lineage lineage, IReadOnlyList<ResourceObject> dependents)
    {
        var isBlocked = dependents.Any(dependent =>
            Lineage.Read(dependent.Content.Span).Owners.Any(
                owner => owner.Uid == item.Uid && owner.BlockOwnerDeletion == true));
        // The same change requeues the dependents, which then see that their owner is waiting.
        return isBlocked ? new() : RemoveFinalizer(new(), item, lineage, Lineage.ForegroundFinalizer);
    }

    private static Plan CheckOwners(ResourceObject item, Lineage lineage,
        IReadOnlyList<OwnerState> owners, IReadOnlyList<ResourceObject> dependents)
    {
        if (owners.All(state => state == OwnerState.Present)) return new();
        if (owners.Contains(OwnerState.Present))
        {
            var leaving = lineage.Owners.Where((_, index) => owners[index] != OwnerState.Present)
                .Select(owner => owner.Uid).ToHashSet();
            var plan = new Plan();
            RemoveOwnerReferences(plan, item, lineage, owner => leaving.Contains(owner.Uid));
            return plan;
        }

        // Delete only if unchanged: the owner's orphan deletion may be removing the reference concurrently.
        return new Plan().DeleteUnchanged(item, PropagationFor(item, lineage, owners, dependents));
    }

    private static DeletePropagation PropagationFor(ResourceObject item, Lineage lineage,
        IReadOnlyList<OwnerState> owners, IReadOnlyList<ResourceObject> dependents)
    {
        // A propagation policy set on this object takes precedence over its owner's.
        if (lineage.Finalizers.Contains(Lineage.OrphanFinalizer)) return DeletePropagation.Orphan;
        if (lineage.Finalizers.Contains(Lineage.ForegroundFinalizer)) return DeletePropagation.Foreground;
        // Propagate foreground deletion only if this object has dependents of its own.
        var hasDependents = dependents.Any(dependent => dependent.Uid != item.Uid);
        return owners.Contains(OwnerState.Waiting) && hasDependents
            ? DeletePropagation.Foreground
            : DeletePropagation.Background;
    }

    private static void RemoveOwnerReferences(
        Plan plan, ResourceObject item, Lineage lineage, Func<OwnerReference, bool> shouldRemove)
    {
        if (!lineage.Owners.Any(shouldRemove)) return;
        var kept = new JsonArray();
        foreach (var reference in (item.ToDocument()["metadata"]?["ownerReferences"] as JsonArray) ?? [])
        {
            var uid = (string?)reference?["uid"];
            if (!lineage.Owners.Any(owner => owner.Uid == uid && shouldRemove(owner))) kept.Add(reference?.DeepClone());
        }

        plan.Patch(item,
            new JsonObject { ["metadata"] = new JsonObject { ["ownerReferences"] = kept.Count == 0 ? null : kept } });
    }

    private static Plan RemoveFinalizer(Plan plan, ResourceObject item, Lineage lineage, string finalizer)
    {
        var kept =
            new JsonArray([.. lineage.Finalizers.Where(name => name != finalizer).Select(name => (JsonNode)name)]);
        return plan.Patch(
            item, new JsonObject { ["metadata"] = new JsonObject { ["finalizers"] = kept.Count == 0 ? null : kept } });
    }
}
