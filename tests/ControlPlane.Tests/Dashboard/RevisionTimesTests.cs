using ControlPlane.Dashboard.Cluster;

namespace ControlPlane.Tests.Dashboard;

public sealed class RevisionTimesTests
{
    private static readonly DateTimeOffset Start = new(2026, 12, 21, 12, 0, 0, TimeSpan.Zero);

    private readonly RevisionTimes _times = new();

    [Fact]
    public void A_time_has_the_revision_that_was_newest_then()
    {
        Assert.Null(_times.Find(Start));
        Add(10, 5);
        Add(20, 5);
        Add(30, 8);
        Assert.Equal((10, 5), Find(3));
        Assert.Equal((25, 5), Find(25));
        Assert.Equal((30, 8), Find(30));
        Assert.Equal((99, 8), Find(99));
    }

    [Fact]
    public void Revisions_that_are_ten_minutes_old_or_compacted_are_dropped()
    {
        Add(0, 1);
        Add(10, 2);
        Add(20, 3);
        Add(615, 4);
        Assert.Equal((10, 2), Find(0));
        Add(616, 5, oldest: 4);
        Assert.Equal((615, 4), Find(0));
        // Every revision except the current one has been compacted.
        Add(617, 9, oldest: 9);
        Assert.Equal((617, 9), Find(0));
    }

    private void Add(int second, long revision, long oldest = 0) =>
        _times.Add(new(Start.AddSeconds(second), revision), oldest);

    private (int Second, long Revision) Find(int second) => _times.Find(Start.AddSeconds(second)) is { } found
        ? ((int)(found.Time - Start).TotalSeconds, found.Revision) : default;
}
