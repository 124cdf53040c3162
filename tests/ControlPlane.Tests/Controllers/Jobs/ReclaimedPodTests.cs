using System.Text;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Cli.Jobs;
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
        var counts = JobPodCounts.Of(job, [Stopped(PodPhase.Failed, isReclaimed)], countsTerminating: true);
        Assert.Equal(failedCount, counts.Failed);
        Assert.Single(counts.Releasable(isFinishing: false));
    }

    [Theory]
    [InlineData("", true, 0, 0)]
    [InlineData("'completionMode':'Indexed','completions':1", true, 0, 0)]
    [InlineData("", false, 0, 1)]
    [InlineData("'backoffLimit':0", true, 0, 1)]
    [InlineData("'podReplacementPolicy':'Failed'", true, 1, 0)]
    public void A_disrupted_pod_that_exits_with_0_is_no_success_unless_the_Job_waits_for_its_exit(
        string spec, bool isReclaimed, int succeededCount, int failedCount)
    {
        var job = Read<Job>($"{{'metadata':{{'name':'j'}},'spec':{{{spec}}}}}");
        var pods = TaskDisruptions.Apply(job, [Stopped(PodPhase.Succeeded, isReclaimed)]);
        var counts = JobPodCounts.Of(job, pods, countsTerminating: job.Spec.PodReplacementPolicy is null);
        Assert.Equal(succeededCount, counts.Succeeded);
        Assert.Equal(failedCount, counts.Failed);
        Assert.Single(counts.Releasable(isFinishing: false));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_pod_that_was_counted_as_failed_does_not_complete_its_index(bool isDisrupted)
    {
        var job = Read<Job>("{'metadata':{'name':'j'},'status':{'uncountedTerminatedPods':{'failed':['u']}},"
            + "'spec':{'completionMode':'Indexed','completions':1,'backoffLimitPerIndex':2}}");
        var pod = Stopped(PodPhase.Succeeded, isReclaimed: false);
        if (!isDisrupted) pod = pod with { Status = pod.Status with { Conditions = [] } };

        var counts = JobPodCounts.Of(job, TaskDisruptions.Apply(job, [pod]), countsTerminating: true);

        Assert.Equal((0, 1), (counts.Succeeded, counts.Failed));
        Assert.Equal("u", counts.LastFailedOfIndex[0].Metadata.Uid);
        Assert.Empty(counts.Releasable(isFinishing: false));
    }

    [Theory]
    [InlineData(PodPreemption.Reason, "", false, false, true)]
    [InlineData(PodPreemption.Reason, "", true, false, false)]
    [InlineData(PodPreemption.Reason, "", false, true, false)]
    [InlineData(PodPreemption.Reason, "Terminated", false, false, false)]
    [InlineData("TerminationByKubelet", "", false, false, false)]
    public void A_task_that_succeeds_before_its_preemption_keeps_its_success(
        string reason, string podReason, bool isDeleted, bool stopsGang, bool isSuccess)
    {
        var job = Read<Job>($"{{'metadata':{{'name':'j','labels':{{'{JobMarkers.NameLabel}':'j'}}}},"
            + "'spec':{'template':{'spec':{}}}}");
        var deletion = isDeleted ? ",'deletionTimestamp':'2026-01-01T00:00:00Z'" : "";
        var gang = stopsGang ? $",{{'type':'{GangStop.Condition}','status':'True'}}" : "";
        var pod = Read<Pod>($"{{'metadata':{{'name':'p','uid':'u'{deletion}}},'status':{{'phase':'Succeeded',"
            + $"'reason':'{podReason}',"
            + $"'conditions':[{{'type':'DisruptionTarget','status':'True','reason':'{reason}'}}{gang}]}}}}");

        var counted = Assert.Single(TaskDisruptions.Apply(job, [pod]));

        Assert.Equal(isSuccess ? PodPhase.Succeeded : PodPhase.Failed, counted.Status.Phase);
        Assert.Equal(isSuccess, TaskMessages.DisruptionOf(pod) is null);
    }

    private static Pod Stopped(string phase, bool isReclaimed)
    {
        var mark = isReclaimed ? $",{{'type':'{Reclaiming.ReclaimedCondition}','status':'True'}}" : "";
        return Read<Pod>("{'metadata':{'name':'p','uid':'u','deletionTimestamp':'2026-01-01T00:00:00Z',"
            + "'annotations':{'batch.kubernetes.io/job-completion-index':'0'},"
            + $"'finalizers':['{JobPods.TrackingFinalizer}']}},'status':{{'phase':'{phase}',"
            + $"'conditions':[{{'type':'DisruptionTarget','status':'True'}}{mark}]}}}}");
    }

    private static T Read<T>(string json) where T : class, IResource<T> =>
        new ResourceObject(T.Resource, "ns", "name", "u", 1, Encoding.UTF8.GetBytes($"{Given.Parse(json)}")).As<T>();
}
