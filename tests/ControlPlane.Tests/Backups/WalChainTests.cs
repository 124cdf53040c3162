using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Volumes;
using ControlPlane.Cli.Apps.Operations;

namespace ControlPlane.Tests.Backups;

public sealed class WalChainTests
{
    private static readonly DateTimeOffset Start = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Fact]
    public void A_recovery_crosses_neither_a_gap_nor_a_restore()
    {
        List<WalFile> files = [At(0, 1), At(1, 1, 2), At(2, 3, 3), At(4, 5, 5), At(3, 4, 4) with { Chain = "b" }];
        Assert.Equal([2, 3], WalChain.To(Start.AddHours(2), files).Batches.Select(batch => batch.Last));
        Assert.Contains("gap after 2030-01-01 02:00", ErrorOf(Start.AddHours(3)));
        Assert.Contains("gap", ErrorOf(null));
        Assert.Contains("does not cover", ErrorOf(Start.AddHours(-1)));
        files.Add(At(4, 5));
        Assert.Single(WalChain.To(null, files).Batches);

        string ErrorOf(DateTimeOffset? time) =>
            Assert.Throws<VolumeCopyException>(() => WalChain.To(time, files)).Message;
    }

    [Fact]
    public void A_recovery_follows_a_switchover_only_if_both_timelines_have_its_segment()
    {
        const long Second = WalFile.TimelineStep, Third = 2 * Second;
        List<WalFile> files =
        [
            At(0, 1), At(1, 1, 2), At(2, 3, 4), At(3, Second + 3, Second + 5), At(4, Third + 5, Third + 6),
            At(5, Third + 9, Third + 9),
        ];
        Assert.Empty(WalChain.To(Start.AddHours(2), files).Switches);
        Assert.Equal([2, Second + 5], WalChain.To(Start.AddHours(3), files).Batches.Select(batch => batch.Last));
        Assert.Equal([Second + 3, Third + 5], WalChain.To(Start.AddHours(4), files).Switches);
        Assert.Contains("gap after 2030-01-01 04:00", ErrorOf(null));
        files.RemoveAt(2);
        Assert.Contains("gap after 2030-01-01 01:00", ErrorOf(Start.AddHours(3)));

        string ErrorOf(DateTimeOffset? time) =>
            Assert.Throws<VolumeCopyException>(() => WalChain.To(time, files)).Message;
    }

    [Fact]
    public void Latest_never_selects_the_history_that_an_undo_has_left()
    {
        List<WalFile> files = [At(0, 1), At(1, 1, 2), At(2, 2) with { Chain = "restored" }];
        var undone = ("undone", Start.AddHours(3));
        Assert.EndsWith("undo or move; choose a time from 2030-01-01 00:00:01Z to 2030-01-01 01:00:00Z, or a backup",
            Assert.Throws<VolumeCopyException>(() => WalChain.To(null, files, undone)).Message);
        Assert.Equal("a", WalChain.To(Start.AddHours(1), files, undone).Marker.Chain);
        files.Add(At(4, 4) with { Chain = "undone" });
        Assert.Equal("undone", WalChain.To(null, files, undone).Marker.Chain);

        // A cluster that was restored from an older backup knows only an earlier volume.
        Assert.Equal("undone", WalChain.To(null, files, ("restored", Start.AddHours(2))).Marker.Chain);
        Assert.Equal("undone", WalChain.To(null, files, ("expired", Start.AddDays(-30))).Marker.Chain);
    }

    [Fact]
    public void Retention_fits_the_limit_and_never_breaks_a_chain_that_it_keeps()
    {
        var random = new Random(1);
        for (var round = 0; round < 100; round++)
        {
            var hours = Enumerable.Range(0, 300).ToList();
            var files = hours.ConvertAll(hour => At(hour, hour, hour) with { SizeBytes = random.Next(9) });
            files.AddRange(hours.Where(hour => hour == 0 || random.Next(30) == 0).Select(hour => At(hour, hour)));
            var limit = random.Next(2500);
            var expired = WalChain.Expired(files, limit, Start.AddHours(300));
            var kept = files.Except(expired).ToList();
            Assert.InRange(kept.Sum(file => file.SizeBytes), 0, limit);
            if (files.Sum(file => file.SizeBytes) <= limit) WalChain.To(Start.AddHours(300 - (7 * 24)), kept);

            // The deletion can be interrupted.
            var left = files.Except(expired.Take(random.Next(2 * expired.Count))).ToList();
            Assert.All(left.Where(file => file.IsMarker),
                marker => Assert.Equal(Start.AddHours(299), WalChain.From(marker, left).End));
        }
    }

    [Fact]
    public void Names_carry_all_that_a_recovery_needs()
    {
        Assert.Equal(1, WalFile.SegmentOf("000000020000000100000000") - WalFile.SegmentOf("0000000200000000000000FF"));
        Assert.All([At(1, 255), At(1, 255, 256)], file => Assert.Equal(file, WalFile.Parse(file.Name, 0)));
        var target = new RecoveryTarget("a.postgres-17", DatabaseRestore.ParseTime("2030-01-01 01:00:00.25+01"), "0f");
        Assert.Equal(Start.AddSeconds(0.25), target.Time);
        Assert.Equal(target, RecoveryTarget.OfBackupName(target.BackupName));
        Assert.Throws<InputException>(() => DatabaseRestore.ParseTime("2030-01-01T01:00"));
        Assert.Throws<InputException>(() => DatabaseRestore.ParseTime("0"));
    }

    private static WalFile At(int hour, long first, long? last = null) =>
        new(Start.AddHours(hour), "owner", "claim", "a", first, last);
}
