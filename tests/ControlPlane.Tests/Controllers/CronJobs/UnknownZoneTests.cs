using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Controllers.CronJobs;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.CronJobs;

public sealed class UnknownZoneTests
{
    // The API rejects unknown time zones, but another server may have had a newer time zone database.
    [Fact]
    public void An_unknown_time_zone_is_reported_and_starts_no_job()
    {
        var cronJob = new CronJob
        {
            Metadata = new() { Name = "z", Namespace = "ns", Uid = "uid-1", ResourceVersion = "1" },
            Spec = new() { Schedule = "* * * * *", TimeZone = "Mars/Olympus" },
        };
        var world = new ApiWorld(new TestApi(), DateTimeOffset.UnixEpoch);
        var reported = Assert.IsType<PlanStep.Event>(
            Assert.Single(new CronJobReconciler().Reconcile(cronJob, world).Steps));
        Assert.Equal(("UnknownTimeZone", "invalid timeZone: \"Mars/Olympus\": unknown time zone Mars/Olympus"),
            (reported.Reason, reported.Message));
    }
}
