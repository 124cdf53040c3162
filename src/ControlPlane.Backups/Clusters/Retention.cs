using System.Globalization;

namespace ControlPlane.Backups.Clusters;

/// <summary>Which backups of a series are kept.</summary>
/// <param name="Count">The number of newest backups to keep.</param>
/// <param name="KeepsOlder">Whether to also keep hourly, daily and weekly ones. False for an explicit count.</param>
internal sealed record Retention(int Count, bool KeepsOlder = false)
{
    public static readonly Retention OfClusters = new(14, KeepsOlder: true), OfVolumes = new(7, KeepsOlder: true);

    // Only periods that have a backup count, so neither a pause nor a jump of the clock expires anything.
    private static readonly (long PeriodTicks, int Count)[] Tiers =
        [(TimeSpan.TicksPerHour, 6), (TimeSpan.TicksPerDay, 7), (7 * TimeSpan.TicksPerDay, 4)];

    /// <summary>Whether an explicit count also keeps the first backup of each of that many days.</summary>
    public bool CountsDays { get; init; }

    /// <summary>Returns the backups that are not kept.</summary>
    /// <param name="newest">Always kept, because a wrong clock may have given other backups later times.</param>
    public List<BackupName> Expired(IEnumerable<BackupName> backups, BackupName newest)
    {
        var others = backups.Where(backup => backup != newest).OrderByDescending(backup => backup.Time).ToList();
        var expired = others.Skip(Count - 1);
        if (!KeepsOlder && !CountsDays) return [.. expired];
        (long PeriodTicks, int Count)[] tiers = KeepsOlder ? Tiers : [(TimeSpan.TicksPerDay, Count)];

        // The first backup of a period is kept, and not the last, so that later ones cannot displace it.
        var all = others.Append(newest).OrderByDescending(backup => backup.Time).ToList();
        var older = tiers.SelectMany(tier => all.GroupBy(backup => backup.Time.UtcTicks / tier.PeriodTicks)
            .Take(tier.Count).Select(period => period.Last()));
        return [.. expired.Except(older)];
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture,
        $"the last {Count}{(KeepsOlder ? ", and hourly, daily and weekly ones" : "")}");
}
