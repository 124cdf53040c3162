using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>Decides how much space a write needs, whose it is, and how full the store may be (ADR 272).</summary>
internal static class SpaceClaims
{
    // Enough for a cordon, a taint, a new number of replicas or a quota, with its managed fields.
    private const int SmallGrowthBytes = 4096;

    /// <summary>Returns the claim of a binding or a pod's status that was written on the fast path.</summary>
    public static SpaceClaim OfReport(Transaction transaction, StoreView view) =>
        new(NamespaceOf(transaction), GrowthOf(transaction, view), SpacePriority.Reserve);

    /// <param name="isDeletion">True for a delete or an eviction, which adds a few fields once for each object.</param>
    public static SpaceClaim Of(AdmissionRequest request, Transaction transaction, bool isDeletion)
    {
        var growthBytes = GrowthOf(transaction, request.View);
        var isSmall = growthBytes <= SmallGrowthBytes;
        var isAdministrator = request.Caller.IsIn(Caller.Masters);
        if (isDeletion || request is Draft { Request.IsBootstrap: true })
        {
            return new(null, growthBytes, SpacePriority.Remedy);
        }

        // A quota stops a team, so that team's share cannot apply to it.
        if (isSmall && isAdministrator && request.Resource is { Group: "", Plural: "resourcequotas" })
        {
            return new(null, growthBytes, SpacePriority.Remedy);
        }

        var @namespace = NamespaceOf(transaction);
        if (request.Target.CreatesObject || request.Subresource == OfferResponse.Subresource)
        {
            return new(@namespace, growthBytes, SpacePriority.Normal);
        }

        var isSystem = isAdministrator || request.Caller.IsIn(Caller.Nodes);
        var isTerminating = request.OldObject?["metadata"]?["deletionTimestamp"] is not null;
        if ((isSystem && isTerminating) || (isAdministrator && isSmall && @namespace is null))
        {
            return new(null, growthBytes, SpacePriority.Remedy);
        }

        var usesReserve = isSmall || (isSystem && request.Subresource == "status");
        return new(@namespace, growthBytes, usesReserve ? SpacePriority.Reserve : SpacePriority.Normal);
    }

    // The first operation is on the object itself.
    private static string? NamespaceOf(Transaction transaction) =>
        transaction.Success is [Operation.Put put, ..] && StoreUsage.NamespaceOf(put.Key.Span) is { } name
            && StoreShares.HasShare(name) ? name : null;

    private static long GrowthOf(Transaction transaction, StoreView view)
    {
        var bytes = 0L;
        foreach (var operation in transaction.Success)
        {
            bytes += operation switch
            {
                Operation.Put put => StoreUsage.ChargeOf(put.Key.Length, put.Value.Length)
                    - StoreUsage.ChargeOf(view.Get(put.Key.Span)),
                Operation.Delete delete => -StoreUsage.ChargeOf(view.Get(delete.Key.Span)),
                _ => 0,
            };
        }

        return bytes;
    }
}
