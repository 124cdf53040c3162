namespace ControlPlane.Scheduler.Queues;

/// <summary>Bounds how much of a guaranteed resource the covered pods of each queue may use.</summary>
/// <remarks>
/// An entitlement is one dominant share for all resources. A queue that alone waits for GPUs is entitled to 100%, which
/// would also cover all CPUs, including those guaranteed to others. Like entitlements, the caps depend only on settings
/// and demand, so preemption still terminates.
/// </remarks>
public static class CoverageCaps
{
    /// <param name="entitled">The result of <see cref="Entitlement.Of"/> for <paramref name="demands"/>.</param>
    /// <returns>For each queue, its capped resources with the fraction of the cluster's total, from 0 to 1.</returns>
    public static ILookup<QueueNode, (int Resource, double Share)> Of(QueueTree tree,
        IReadOnlyDictionary<QueueNode, Dictionary<int, Int128>> demands,
        IReadOnlyDictionary<QueueNode, (double Part, double Share)> entitled)
    {
        var caps = new List<(QueueNode Queue, int Resource, double Share)>();
        foreach (var guarantees in from queue in tree.All
                                   from floor in queue.Settings.Guarantee
                                   group (queue, floor.Amount) by floor.Resource)
        {
            var total = (double)tree.Table.TotalOf(guarantees.Key);
            if (total == 0) continue;
            var claims = (
                from one in entitled
                let demand = (double)demands[one.Key].GetValueOrDefault(guarantees.Key) / total
                where demand > 0 && one.Value.Part > 0
                select new Claim(one.Key, one.Value.Part * demand, Math.Min(one.Value.Share, demand))).ToList();
            if (claims.Sum(claim => claim.Coverable) <= 1) continue;
            foreach (var (queue, amount) in guarantees)
            {
                Divide(amount / total, claims.FindAll(claim => queue.Contains(claim.Queue)));
            }

            if (!claims.Exists(claim => claim.Guaranteed > 0)) continue;
            Raise(claims, claim => claim.Guaranteed);
            Raise(claims, claim => claim.Entitled);
            Raise(claims, claim => claim.Coverable);
            caps.AddRange(claims.Select(claim => (claim.Queue, guarantees.Key, claim.Cap)));
        }

        return caps.ToLookup(cap => cap.Queue, cap => (cap.Resource, cap.Share));
    }

    // The queues under one guarantee share it in proportion to their entitlements.
    private static void Divide(double guarantee, List<Claim> claims)
    {
        var sum = claims.Sum(claim => claim.Entitled);
        foreach (var claim in claims)
        {
            claim.Guaranteed = Math.Max(claim.Guaranteed, Math.Min(claim.Coverable, guarantee * claim.Entitled / sum));
        }
    }

    // Moves all caps by the same fraction of the way to their targets, until they add up to the whole resource.
    private static void Raise(List<Claim> claims, Func<Claim, double> targetOf)
    {
        var missing = claims.Sum(MissingOf);
        if (missing == 0) return;
        var fraction = Math.Clamp((1 - claims.Sum(claim => claim.Cap)) / missing, 0, 1);
        foreach (var claim in claims) claim.Cap += fraction * MissingOf(claim);

        double MissingOf(Claim claim) => Math.Max(0, targetOf(claim) - claim.Cap);
    }

    /// <summary>One queue's fractions of one resource.</summary>
    /// <param name="Entitled">What it would use if its pods were divisible.</param>
    /// <param name="Coverable">The most that its dominant share covers.</param>
    private sealed record Claim(QueueNode Queue, double Entitled, double Coverable)
    {
        public double Guaranteed { get; set; }

        public double Cap { get; set; }
    }
}
