using System.Text;
using ControlPlane.Replica;
using ControlPlane.Store.Commands;

namespace ControlPlane.ApiServer.Storage;

/// <summary>
/// Deletes the oldest events of a namespace that nears its share, so that they do not block its other writes. Their age
/// is the revision of their last write, which no client can choose.
/// </summary>
internal sealed class EventTrimmer(IReplicatedStore store, StoreShares shares)
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // The deletions in one log entry.
    private const int PageSize = 500;

    // Events may always take this part of the share, because they show the team what has happened.
    private const int KeptDivisor = 20;

    /// <summary>Does nothing on a follower. What fails is left to the next round.</summary>
    public async Task TrimAsync(CancellationToken cancellationToken)
    {
        if (!store.Leadership.IsLeader) return;
        foreach (var share in shares.FindLarge())
        {
            // The target is below the four fifths at which the namespace is reported.
            var excessBytes = Math.Min(
                share.UsedBytes - (share.ShareBytes / 10 * 7), share.EventBytes - (share.ShareBytes / KeptDivisor));
            if (excessBytes <= 0) continue;
            foreach (var page in DeletionsFor(share.Namespace, excessBytes).Chunk(PageSize))
            {
                var outcome = await store.ProposeAsync(new Batch([.. page]), cancellationToken);
                if (outcome is not ProposalOutcome.Committed) return;
            }
        }
    }

    private IEnumerable<Transaction> DeletionsFor(string @namespace, long excessBytes)
    {
        var prefix = Encoding.UTF8.GetBytes($"/registry/{StoreShares.EventKind}/{@namespace}/");
        foreach (var record in store.Latest.Range(prefix, ObjectKeys.EndOf(prefix)).OrderBy(one => one.Modified.Value))
        {
            yield return Transaction.DeleteIf(record.Key, record.Modified);
            excessBytes -= StoreUsage.ChargeOf(record);
            if (excessBytes <= 0) yield break;
        }
    }
}
