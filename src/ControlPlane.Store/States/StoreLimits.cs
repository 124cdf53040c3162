using System.Collections.Immutable;

namespace ControlPlane.Store.States;

/// <summary>The store's quota and the cluster's alarms.</summary>
/// <param name="CountsOverhead">
/// True if the quota includes memory overhead. See <see cref="StoreState.CountOverhead"/>.
/// </param>
internal sealed record StoreLimits(long QuotaBytes, ImmutableSortedSet<Alarm> Alarms, bool CountsOverhead)
{
    public static readonly StoreLimits Default = new(
        StoreState.DefaultQuotaBytes, ImmutableSortedSet.Create<Alarm>(AlarmOrder.Instance), CountsOverhead: false);

    public bool Has(AlarmKind kind) => Alarms.Any(alarm => alarm.Kind == kind);
}

/// <summary>Orders alarms by member and then by kind, so that all members store them in the same order.</summary>
internal sealed class AlarmOrder : IComparer<Alarm>
{
    public static readonly AlarmOrder Instance = new();

    public int Compare(Alarm left, Alarm right)
    {
        var byMember = left.Member.CompareTo(right.Member);
        return byMember != 0 ? byMember : left.Kind.CompareTo(right.Kind);
    }
}
