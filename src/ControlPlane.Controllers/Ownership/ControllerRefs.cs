using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Resources;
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
        var claimed = new List<T>();
        foreach (var item in world.OwnedBy<T>(owner))
        {
            if (!isOfInterest(item)) continue;
            if (selector?.Matches(item.Metadata.Labels) == true) claimed.Add(item);
            else if (mayAdopt) plan.Patch(item, Without(item, owner.Metadata.Uid));
        }

        if (!mayAdopt || selector is null) return claimed;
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
        return claimed;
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
