using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Ownership;

/// <summary>
/// Label-based adoption and release: adopts matching objects that have no controller, and releases owned objects that
/// no longer match.
/// </summary>
internal static class ControllerRefs
{
    /// <summary>
    /// Returns the owner's objects and plans adoptions and releases. Adopted objects count as owned immediately.
    /// </summary>
    /// <param name="selector">The owner's selector. Null matches nothing.</param>
    /// <param name="mayAdopt">False if the owner is terminating.</param>
    /// <param name="onAdopt">A callback that can add to the <c>metadata</c> of the adoption patch.</param>
    /// <returns>The owned objects, sorted by name.</returns>
    public static List<T> Claim<TOwner, T>(
        Plan plan, World world, TOwner owner, LabelSelectorSpec? selector, bool mayAdopt, Func<T, bool> isOfInterest,
        Action<T, JsonObject>? onAdopt = null)
        where TOwner : class, IResource<TOwner>
        where T : class, IResource<T>
    {
        var claimed = Release(plan, world, owner, selector, mayAdopt, isOfInterest);
        if (mayAdopt) Adopt(plan, world, owner, selector, isOfInterest, onAdopt, claimed);
        return claimed;
    }

    /// <summary>Like <see cref="Claim"/>, but the plan goes on while the server rejects an adoption.</summary>
    /// <returns>
    /// False if the owner is terminating or an adoption is rejected. <paramref name="claimed"/> then has no orphans,
    /// and the owner must only update its status: it would otherwise create duplicates of them.
    /// </returns>
    public static bool TryClaim<TOwner, T>(
        Plan plan, World world, TOwner owner, LabelSelectorSpec? selector, Func<T, bool> isOfInterest,
        out List<T> claimed)
        where TOwner : class, IResource<TOwner>
        where T : class, IResource<T>
    {
        var mayAdopt = !owner.Metadata.IsBeingDeleted;
        var owned = claimed = Release(plan, world, owner, selector, mayAdopt, isOfInterest);
        if (!mayAdopt) return false;
        var isAdopted = plan.TryAssume(world, $"adopt {T.Resource.Plural}",
            () => Adopt(plan, world, owner, selector, isOfInterest, onAdopt: null, owned));
        if (!isAdopted) owned.RemoveAll(item => item.Metadata.ControllerRef is null);
        return isAdopted;
    }

    // Returns the objects that the owner keeps.
    private static List<T> Release<T>(
        Plan plan, World world, IResource owner, LabelSelectorSpec? selector, bool mayRelease,
        Func<T, bool> isOfInterest) where T : class, IResource<T>
    {
        var kept = new List<T>();
        foreach (var item in world.OwnedBy<T>(owner))
        {
            if (!isOfInterest(item)) continue;
            if (selector?.Matches(item.Metadata.Labels) == true) kept.Add(item);
            else if (mayRelease) PlanRelease(plan, item, owner.Metadata.Uid);
        }

        return kept;
    }

    private static void PlanRelease<T>(Plan plan, T item, string ownerUid) where T : class, IResource<T> =>
        plan.Independently($"release {item.Metadata.Uid}", () => plan.Patch(item, Without(item, ownerUid)));

    private static void Adopt<TOwner, T>(
        Plan plan, World world, TOwner owner, LabelSelectorSpec? selector, Func<T, bool> isOfInterest,
        Action<T, JsonObject>? onAdopt, List<T> claimed)
        where TOwner : class, IResource<TOwner>
        where T : class, IResource<T>
    {
        if (selector is null) return;
        var adopted = 0;
        foreach (var orphan in world.Orphans<T>(owner.Metadata.Namespace!))
        {
            if (orphan.Metadata.IsBeingDeleted || !isOfInterest(orphan) || !selector.Matches(orphan.Metadata.Labels))
            {
                continue;
            }

            var patch = With(orphan, OwnerReference.To(owner));
            onAdopt?.Invoke(orphan, patch["metadata"]!.AsObject());
            plan.Patch(orphan, patch);
            claimed.Add(orphan);
            adopted++;
        }

        if (adopted > 0) claimed.Sort((left, right) => string.CompareOrdinal(left.Metadata.Name, right.Metadata.Name));
    }

    private static JsonObject With(IResource item, OwnerReference owner) =>
        References([.. item.Metadata.OwnerReferences ?? [], owner]);

    private static JsonObject Without(IResource item, string ownerUid) =>
        References([.. (item.Metadata.OwnerReferences ?? []).Where(reference => reference.Uid != ownerUid)]);

    private static JsonObject References(List<OwnerReference> references)
    {
        var list = new JsonArray();
        foreach (var reference in references)
        {
            list.Add(JsonSerializer.SerializeToNode(reference, KindJson.OwnerReference));
        }

        return new() { ["metadata"] = new JsonObject { ["ownerReferences"] = list.Count == 0 ? null : list } };
    }
}
