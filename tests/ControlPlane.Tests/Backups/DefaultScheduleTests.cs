using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Backups.Volumes;

namespace ControlPlane.Tests.Backups;

public sealed class DefaultScheduleTests
{
    private static readonly DateTimeOffset Noon = new(2030, 1, 9, 12, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData(0, 0, 5)]
    [InlineData(12, 400, 600)]
    [InlineData(24, 1000, 1000)]
    public void The_first_backups_of_old_claims_are_spread_over_a_day(int hours, int dueMin, int dueMax)
    {
        var states = Enumerable.Range(0, 1000)
            .Select(index => ScheduleState.OfDefault(Claim($"{index}"), [], Noon, Noon.AddHours(hours))).ToList();
        Assert.InRange(states.Count(state => state.IsDue), dueMin, dueMax);
        Assert.DoesNotContain(states, state => state.IsStale);
    }

    [Theory]
    [InlineData(13, false)]
    [InlineData(17, true)]
    public void Later_backups_run_at_night(int hours, bool isDue)
    {
        var backup = new VolumeBackup
        {
            Metadata = new() { CreationTimestamp = Noon },
            Status = new() { Phase = VolumeCopyPhase.Succeeded, CompletionTime = Noon },
        };
        Assert.Equal(isDue, ScheduleState.OfDefault(Claim("a"), [backup], Noon, Noon.AddHours(hours)).IsDue);
    }

    private static ObjectMeta Claim(string uid) => new() { Uid = uid, CreationTimestamp = Noon.AddDays(-8) };
}
