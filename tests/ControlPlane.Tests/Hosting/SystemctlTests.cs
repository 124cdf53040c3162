using ControlPlane.Cli.Installation;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Hosting;

public sealed class SystemctlTests
{
    [Theory]
    [InlineData(0, "7 shutdown.target start waiting", false, true)]
    [InlineData(1, "7 shutdown.target start waiting", false, true)]
    [InlineData(0, "", true, false)]
    [InlineData(1, "", false, false)]
    [InlineData(9, "", true, true)]
    [InlineData(9, "", false, null)]
    public async Task A_slow_systemd_is_not_taken_for_a_restart(
        int failureCount, string jobs, bool areLoginsClosed, bool? expected)
    {
        var time = new FakeTimeProvider();
        Assert.Equal(expected, await Systemctl.IsShuttingDownAsync(ListJobs, () => areLoginsClosed, time));

        Task<string> ListJobs(CancellationToken stop)
        {
            time.Advance(TimeSpan.FromSeconds(30));
            stop.ThrowIfCancellationRequested();
            return failureCount-- > 0 ? throw new UserException("Connection timed out") : Task.FromResult(jobs);
        }
    }
}
