using ControlPlane.Backups.Clusters;

namespace ControlPlane.Tests.Backups;

public sealed class RetentionTests
{
    // A Monday.
    private static readonly DateTimeOffset Start = new(2029, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly List<BackupName> _kept = [];

    [Fact]
    public void A_burst_displaces_no_hourly_daily_or_weekly_backup()
    {
        for (var hour = 0; hour <= 40 * 24; hour++) Add(Retention.OfVolumes, Start.AddHours(hour));
        var end = Start.AddDays(40);
        for (var second = 1; second <= 100; second++) Add(Retention.OfVolumes, end.AddSeconds(second));

        int[] weeks = [14, 21, 28];
        Assert.Equal(
            [
                .. weeks.Concat(Enumerable.Range(34, 6)).Select(day => Start.AddDays(day)),
                .. Enumerable.Range(-5, 6).Select(hour => end.AddHours(hour)),
                .. Enumerable.Range(94, 7).Select(second => end.AddSeconds(second)),
            ],
            _kept.Select(name => name.Time));
    }

    [Fact]
    public void A_jump_of_the_clock_expires_no_more_than_one_backup_does()
    {
        for (var day = 0; day < 7; day++) Add(Retention.OfVolumes, Start.AddDays(day));
        Add(Retention.OfVolumes, Start.AddYears(10));
        Assert.Equal(8, _kept.Count);
    }

    [Fact]
    public void An_explicit_count_keeps_exactly_that_many()
    {
        for (var day = 0; day < 9; day++) Add(new Retention(2), Start.AddDays(day));
        Assert.Equal([Start.AddDays(7), Start.AddDays(8)], _kept.Select(name => name.Time));
    }

    private void Add(Retention retention, DateTimeOffset time)
    {
        _kept.Add(BackupName.OfCluster(time, "0123456789abcdef"));
        _kept.RemoveAll(retention.Expired(_kept, _kept[^1]).Contains);
    }
}
