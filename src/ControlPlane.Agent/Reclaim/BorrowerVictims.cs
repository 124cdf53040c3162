using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Reclaim;

/// <summary>A pod that runs on revocable capacity.</summary>
/// <param name="IsEvicted">Whether it is already being killed, and will release what it holds.</param>
internal sealed record Borrower(Pod Pod, DateTimeOffset StartedAt, long UsedBytes, bool IsEvicted)
{
    public long RequestedMilli => PodTotals.Requests(Pod.Spec).GetValueOrDefault("cpu").MilliValue;

    public bool ExceedsRequest => UsedBytes > PodTotals.Requests(Pod.Spec).GetValueOrDefault("memory").Value;

    /// <summary>The most memory that all borrowers together could have had since it started. 0 if unknown.</summary>
    public long LendableBytesMax { get; init; }

    /// <summary>Whether it would have run out of memory even if no other pod had grown. Allows 10% for noise.</summary>
    public bool HasFilledNode => ExceedsRequest && LendableBytesMax > 0 && UsedBytes >= LendableBytesMax / 10 * 9;
}

/// <summary>Selects the borrowers to evict. Among equals, the youngest has the least work to lose. Pure.</summary>
internal static class BorrowerVictims
{
    /// <summary>Returns enough borrowers to free this much memory, those above their request first.</summary>
    public static List<Borrower> ForMemory(List<Borrower> borrowers, long shortageBytes) =>
        Select(ByImportance(borrowers).OrderByDescending(one => one.ExceedsRequest), one => one.UsedBytes,
            shortageBytes);

    /// <summary>
    /// Returns the borrowers without which the others get half of their CPU requests. Starved borrowers cost the owner
    /// nothing, but could make progress on another node.
    /// </summary>
    public static List<Borrower> ForCpu(List<Borrower> borrowers, long freeMilli) =>
        Select(ByImportance(borrowers), one => one.RequestedMilli,
            borrowers.Sum(one => one.RequestedMilli) - (2 * freeMilli));

    /// <summary>A borrower that has filled its node would do so on every attempt, so its Job must count that.</summary>
    public static PodInput.Stop EvictionOf(Borrower victim, PodInput.Stop revocation) =>
        victim.HasFilledNode ? PodInput.Stop.Overuse(victim.UsedBytes) : revocation;

    /// <summary>Applies <see cref="EvictionOf"/> to a borrower that the node's OOM killer has chosen.</summary>
    public static PodInput.Stop OfOomKill(Pod pod, PodInput.Stop kill, long lendableBytesMax)
    {
        var victim = new Borrower(pod, StartedAt: default, kill.OomPeakBytes ?? 0, IsEvicted: true)
        {
            LendableBytesMax = lendableBytesMax,
        };
        return EvictionOf(victim, kill);
    }

    private static IEnumerable<Borrower> ByImportance(List<Borrower> borrowers) =>
        borrowers.OrderBy(one => one.Pod.Spec.Priority ?? 0).ThenByDescending(one => one.StartedAt);

    private static List<Borrower> Select(IEnumerable<Borrower> ordered, Func<Borrower, long> amountOf, long shortage)
    {
        var victims = new List<Borrower>();
        foreach (var borrower in ordered.OrderByDescending(one => one.IsEvicted).Where(one => amountOf(one) > 0))
        {
            if (shortage <= 0) break;
            shortage -= amountOf(borrower);
            if (!borrower.IsEvicted) victims.Add(borrower);
        }

        return victims;
    }
}
