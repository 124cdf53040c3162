using System.Text;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Controllers.Jobs;
using ControlPlane.Tests.Controllers.Scheduling;

namespace ControlPlane.Tests.Controllers.Jobs;

public sealed class ReclaimedPodTests
{
    private const string CountsDisruptions =
        "'podFailurePolicy':{'rules':[{'action':'Count','onPodConditions':[{'type':'DisruptionTarget'}]}]}";

    private const string FailsOnExitCode =
        "'podFailurePolicy':{'rules':[{'action':'FailJob','onExitCodes':{'operator':'In','values':[7]}}]}";

    [Theory]
    [InlineData("", true, 0)]
    [InlineData(FailsOnExitCode, true, 0)]
    [InlineData("", false, 1)]
    [InlineData("'backoffLimit':0", true, 1)]
    [InlineData(CountsDisruptions, true, 1)]
    public void A_reclaimed_pod_is_no_failure_unless_the_Job_says_so(string spec, bool isReclaimed, int failedCount)
    {
        var job = Read<Job>($"{{'metadata':{{'name':'j'}},'spec':{{{spec}}}}}");
        var mark = isReclaimed ? $",{{'type':'{Reclaiming.ReclaimedCondition}','status':'True'}}" : "";
        var pod = Read<Pod>("{'metadata':{'name':'p','uid':'u','deletionTimestamp':'2026-01-01T00:00:00Z',"
            + $"'finalizers':['{JobPods.TrackingFinalizer}']}},'status':{{'phase':'Failed',"
            + $"'conditions':[{{'type':'DisruptionTarget','status':'True'}}{mark}]}}}}");
        var counts = JobPodCounts.Of(job, [pod], countsTerminating: true);
        Assert.Equal(failedCount, counts.Failed);
        Assert.Single(counts.Releasable(isFinishing: false));
    }

    private static T Read<T>(string json) where T : class, IResource<T> =>
        new ResourceObject(T.Resource, "ns", "name", "u", 1, Encoding.UTF8.GetBytes($"{Given.Parse(json)}")).As<T>();
}
