using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Jobs;

public sealed class OrphanReleaseTests
{
    [Fact]
    public void A_pod_whose_job_is_not_in_the_cache_keeps_its_finalizer_until_it_is_deleted()
    {
        // The Job cache may be stale. A pod that is released too early is never counted, and its index runs again.
        var world = new ApiWorld(new TestApi(TimeProvider.System), DateTimeOffset.UnixEpoch);
        var pod = new Pod
        {
            Metadata = new()
            {
                Name = "pi-0-x7k2m",
                Namespace = "default",
                Uid = "pod-1",
                ResourceVersion = "7",
                Finalizers = [JobPods.TrackingFinalizer],
                OwnerReferences = [
                    new() { ApiVersion = "batch/v1", Kind = "Job", Name = "pi", Uid = "job-1", Controller = true }],
            },
        };
        Assert.Empty(new OrphanRelease().Reconcile(pod, world).Steps);
        var deleted = pod with { Metadata = pod.Metadata with { DeletionTimestamp = DateTimeOffset.UnixEpoch } };
        Assert.Single(new OrphanRelease().Reconcile(deleted, world).Steps);
    }
}
