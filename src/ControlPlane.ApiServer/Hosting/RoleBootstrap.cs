using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Writes;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>Stores the <see cref="DefaultRoles"/> in one log entry, or writes nothing if they are complete.</summary>
/// <remarks>Bypasses admission, so that an unreachable webhook cannot keep a server from becoming ready.</remarks>
internal static class RoleBootstrap
{
    public static async Task RunAsync(PipelineContext context, CancellationToken cancellationToken)
    {
        while (ChangesAt(context, context.Store.Latest) is { Count: > 0 } changes)
        {
            var result = await context.ProposeAsync<BatchResult>(new Batch([.. changes]), cancellationToken);
            if (result.Transactions.OfType<RejectedResult>().FirstOrDefault() is { } rejected)
            {
                throw Proposals.ErrorFor(rejected);
            }

            // A comparison fails if another server wrote first.
            if (result.Transactions.All(one => one is TransactionResult { Succeeded: true })) return;
            await context.Store.ReadAsync(cancellationToken);
        }
    }

    private static List<Transaction> ChangesAt(PipelineContext context, StoreView view)
    {
        var changes = new List<Transaction>();
        foreach (var wanted in DefaultRoles.Load())
        {
            var key = new ResourceKey(
                RbacResources.OfKind(wanted.Text("kind")), wanted.TextOrNull("metadata", "namespace"),
                wanted.Text("metadata", "name"));
            var document = wanted;
            if (context.Find(view, key) is { } record)
            {
                document = StoredObjects.ToDocument(record);
                if (!DefaultRoles.Reconcile(document, wanted)) continue;
            }
            else
            {
                document.Metadata()["uid"] = context.Ids.NewUid();
                document.Metadata()["creationTimestamp"] = Timestamps.Format(context.Now);
            }

            var storeKey = ObjectKeys.Of(key);
            changes.Add(Transaction.PutIf(
                storeKey, view.Get(storeKey)?.Modified ?? Revision.Zero, StoredForm.Encode(document)));
        }

        return changes;
    }
}
