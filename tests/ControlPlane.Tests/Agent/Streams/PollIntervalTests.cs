using ControlPlane.Agent.Streams;

namespace ControlPlane.Tests.Agent.Streams;

public sealed class PollIntervalTests
{
    [Theory]
    [InlineData(-1, 10)]
    [InlineData(30, 30)]
    [InlineData(1e300, 60)]
    public void The_interval_follows_the_Lease_interval_within_bounds(double leaseSeconds, int seconds)
    {
        var interval = new PollInterval();
        interval.OnHeartbeatAck(new(default, 0, 1, [], leaseSeconds));
        Assert.Equal(seconds, interval.Current.TotalSeconds);
    }
}
