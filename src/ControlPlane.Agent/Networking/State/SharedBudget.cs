using System.Collections.Immutable;

namespace ControlPlane.Agent.Networking.State;

/// <summary>What one object needs of a <see cref="SharedBudget"/>.</summary>
/// <param name="Key">The object's <c>namespace/name</c>.</param>
internal readonly record struct BudgetClaim(string Namespace, string Key, long Cost)
{
    /// <summary>The least amount with which all parts of the object serve. By default, its whole cost.</summary>
    public long CostMin { get; init; } = Cost;

    /// <summary>Whether the object is known to be serving with its whole cost.</summary>
    public bool IsServing { get; init; }

    public static BudgetClaim Of(ObjectMeta owner, long cost) =>
        new(owner.Namespace ?? "", $"{owner.Namespace}/{owner.Name}", cost);
}

/// <param name="Shortage">Null if the whole cost was granted. Otherwise a clause that starts with "needs".</param>
/// <param name="IsBelowMinimum">Whether the amount is less than <see cref="BudgetClaim.CostMin"/>.</param>
internal readonly record struct BudgetGrant(long Amount, string? Shortage, bool IsBelowMinimum);

/// <summary>
/// Divides something that all namespaces share on a node, such as nftables rules (ADR 125). An object keeps what it was
/// granted, so neither a new object nor one that grows displaces it. Not thread-safe.
/// </summary>
/// <param name="unit">The plural noun for messages.</param>
/// <param name="sharedMax">The sum up to which anyone can claim. A further fifth is reserved for small users.</param>
/// <param name="namespaceMax">The limit of one namespace.</param>
internal sealed class SharedBudget(string unit, long sharedMax, long namespaceMax)
{
    /// <summary>The amounts of the last call by key. Restore them after a restart.</summary>
    public IReadOnlyDictionary<string, long> Granted { get; set; } = ImmutableDictionary<string, long>.Empty;

    /// <summary>Called with <see cref="Granted"/> after each allocation.</summary>
    public Action<IReadOnlyDictionary<string, long>>? OnAllocated { get; init; }

    /// <summary>Returns a grant for each claim, in their order, and releases the grants of all other objects.</summary>
    /// <param name="claims">Oldest first.</param>
    public BudgetGrant[] Allocate(IReadOnlyList<BudgetClaim> claims)
    {
        var grants = new BudgetGrant[claims.Count];
        var used = new Dictionary<string, long>();
        var total = 0L;
        foreach (var (index, claim) in claims.Index())
        {
            var held = claim.IsServing ? claim.Cost : Math.Min(claim.Cost, Granted.GetValueOrDefault(claim.Key));
            Grant(index, held);
        }

        // Serving objects first, then the cheapest, so that nodes without a history skip the same objects.
        foreach (var (index, claim) in claims.Index().Where(one => grants[one.Index].Amount < one.Item.Cost)
            .OrderBy(one => grants[one.Index].Amount == 0).ThenBy(one => one.Item.Cost).ToList())
        {
            var held = grants[index].Amount;
            var own = used[claim.Namespace];
            var inNamespace = namespaceMax - own;
            var inReserve = Math.Min(sharedMax + (sharedMax / 5) - total, (sharedMax / 100) - own);
            var free = Math.Max(0, Math.Min(inNamespace, Math.Max(sharedMax - total, inReserve)));
            if (held + free >= claim.Cost)
            {
                Grant(index, claim.Cost);
                continue;
            }

            // Kept even below the minimum. A namespace that is over its limit could never get the amount again.
            var kept = held > 0 && held + free >= claim.CostMin ? Math.Max(held, claim.CostMin) : held;
            Grant(index, kept,
                claim.Cost - held > inNamespace
                    ? $"needs {claim.Cost} {unit}, and its namespace may use {namespaceMax} in total"
                    : $"needs {claim.Cost} {unit}, and too few are left of the {sharedMax} that all namespaces share");
        }

        var granted = new Dictionary<string, long>();
        foreach (var (claim, grant) in claims.Zip(grants).Where(pair => pair.Second.Amount > 0))
        {
            granted[claim.Key] = grant.Amount;
        }

        Granted = granted;
        OnAllocated?.Invoke(granted);
        return grants;

        void Grant(int index, long amount, string? shortage = null)
        {
            var change = amount - grants[index].Amount;
            used[claims[index].Namespace] = used.GetValueOrDefault(claims[index].Namespace) + change;
            total += change;
            grants[index] = new(amount, shortage, amount < claims[index].CostMin);
        }
    }
}
