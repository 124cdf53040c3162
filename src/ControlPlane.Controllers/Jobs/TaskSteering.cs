using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Jobs;

/// <summary>Decides when and where the tasks of <c>job run</c> start, and from which files (ADR 246).</summary>
internal sealed class TaskSteering(Plan plan, Job job, IReadOnlyList<Pod> pods, World world)
{
    private static readonly TimeSpan RecheckInterval = TimeSpan.FromSeconds(2);

    // Longer than the minute for which a client waits for this controller.
    private static readonly TimeSpan SubmissionTimeout = TimeSpan.FromMinutes(2);

    private readonly string _avoided =
        JobMarkers.NameOf(job.Metadata) is null ? "" : AvoidedNodes.Of(pods, world.Now);

    /// <summary>Returns the outcome of a Job whose client was killed before it could resume it, or null.</summary>
    public JobOutcome? CheckSubmission()
    {
        if (job.Metadata.Annotations?.ContainsKey(JobMarkers.Submitting) != true) return null;
        if (job.Spec.Suspend != true || job.Status.StartTime is not null) return null;
        var left = job.Metadata.CreationTimestamp + SubmissionTimeout - world.Now;
        if (left > TimeSpan.Zero)
        {
            plan.RequeueAfter(left);
            return null;
        }

        var retry = $"controlplane job retry {JobMarkers.NameOf(job.Metadata)} -n {job.Metadata.Namespace}";
        return new(false, JobMarkers.InterruptedReason, $"its submission was interrupted; to start it, run `{retry}`");
    }

    /// <summary>Returns the outcome of a Job that has an input which is gone or has failed, or null.</summary>
    public JobOutcome? CheckInputs()
    {
        foreach (var (source, last) in Inputs())
        {
            if (last is { IsFailed: false }) continue;

            // The cache may have this Job before one that was created just earlier.
            var isNew = world.Now - job.Metadata.CreationTimestamp < 2 * RecheckInterval;
            if (last is null && isNew) continue;
            var fate = last is null ? "has expired or was deleted" : "has failed";
            return new(false, "InputFailed", $"job {source.Name}, its input, {fate}");
        }

        return null;
    }

    public bool AwaitsInput()
    {
        var waits = Inputs().Any(input => input.Last?.IsComplete != true);
        if (waits) plan.RequeueAfter(RecheckInterval);
        return waits;
    }

    /// <summary>Replaces the waiting pods whose affinity is out of date, and deletes old rejected ones.</summary>
    public void Redirect()
    {
        if (JobMarkers.NameOf(job.Metadata) is null) return;

        // What is avoided also changes with time.
        var hasWaiting = pods.Any(pod => pod.IsAlive && !pod.IsBound);
        if (hasWaiting && pods.Any(pod => pod.Status.Phase == PodPhase.Failed)) plan.RequeueAfter(RecheckInterval);
        foreach (var pod in pods)
        {
            var avoided = pod.Metadata.Annotations?.GetValueOrDefault(AvoidedNodes.Annotation) ?? "";
            if (pod.IsAlive && !pod.IsBound && avoided != _avoided)
            {
                plan.Independently($"redirect/{pod.Metadata.Name}", () => Fail(pod));
            }
            else if (!pod.Metadata.IsBeingDeleted && !JobPods.IsTracked(pod) && IsSpent(pod))
            {
                plan.Independently($"redirect/{pod.Metadata.Name}", () => plan.Delete(pod));
            }
        }

        bool IsSpent(Pod pod) =>
            pod.Status.Reason == JobMarkers.RedirectedReason || AvoidedNodes.HasExpired(pod, world.Now);
    }

    /// <summary>Lets a gang's tasks start without the first one's name, which is gone after its end.</summary>
    public void StopAwaitingFirstTask()
    {
        foreach (var pod in pods.Where(pod => pod.IsAlive && pod.Status.Phase != PodPhase.Running))
        {
            if (pod.Metadata.Annotations?.ContainsKey(JobMarkers.AwaitHost) != true) continue;
            var patch = new JsonObject();
            patch.Metadata()["annotations"] = new JsonObject { [JobMarkers.AwaitHost] = null };
            plan.Independently($"await-host/{pod.Metadata.Name}", () => plan.Patch(pod, patch));
        }
    }

    /// <param name="predecessor">The last pod of its index, or null.</param>
    public JsonObject Complete(JsonObject pod, Pod? predecessor)
    {
        AvoidedNodes.AddTo(pod, _avoided);
        var annotations = pod.Object("metadata", "annotations");
        if (annotations.TextOrNull(TaskSource.Resume) is not { } source) return pod;
        var own = new TaskSource(job.Metadata.Name, job.Metadata.Uid);
        if (source == TaskSource.OwnJob) annotations![TaskSource.Resume] = $"{own}";
        var holders = predecessor?.Status.ContainerStatuses.Any(status => status.State.Waiting is null) == true
            ? predecessor.Spec.NodeName : predecessor?.Metadata.Annotations?.GetValueOrDefault(TaskSource.LastNodes);
        if (holders is not null) annotations![TaskSource.LastNodes] = holders;
        return pod;
    }

    // As a disruption, so that its successor inherits its annotations. The write fails if it was bound meanwhile.
    private void Fail(Pod pod)
    {
        var cause = new Condition
        {
            Type = "DisruptionTarget",
            Status = "True",
            LastTransitionTime = world.Now,
            Reason = JobMarkers.RedirectedReason,
            Message = _avoided.Length == 0 ? "the job avoids no node any more" : $"the job now avoids {_avoided}",
        };
        var status = pod.Status with
        {
            Phase = PodPhase.Failed,
            Reason = JobMarkers.RedirectedReason,
            Conditions = pod.Status.Conditions.Set(cause),
        };
        plan.SetStatus(pod, pod with { Status = status });
    }

    private IEnumerable<(TaskSource Source, Job? Last)> Inputs() => TaskSource.InputsOf(job).Values
        .Select(source => (source, source.AttemptsIn(world.All<Job>(job.Metadata.Namespace)).LastOrDefault()));
}
