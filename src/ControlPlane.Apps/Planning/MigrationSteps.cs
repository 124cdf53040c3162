using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Controllers.Runtime.Operations;
using static ControlPlane.Apps.Planning.AppSteps;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Apps.Planning;

/// <summary>Runs the process <c>release</c> once. Its Job has a fixed name, so that no two run at a time.</summary>
internal static class MigrationSteps
{
    /// <summary>The note after which a command prints the log of <see cref="AppOperation.MigrationPod"/>.</summary>
    public const string SuccessNote = $"{Process}: succeeded";

    private const string Process = Procfile.Release;

    public static string JobNameOf(string app) => $"{app}-{Process}";

    public static OperationStep? Run(AppWorld world)
    {
        var operation = world.Operation;
        if (!world.Target.Processes.ContainsKey(Process) || operation.MigrationPod is not null) return null;
        var name = JobNameOf(world.Name);
        var stored = world.FindOwn(Job.Resource, name);
        var job = stored is null ? null : world.Snapshot.Find<Job>(name);
        if (operation.Job is not null)
        {
            return job?.Metadata.Uid == operation.Job ? Follow(world, job)
                : GiveUp(AppCause.Aborted, $"{Process} failed: job/{name} was deleted");
        }

        if (job is null)
        {
            var wanted = world.Target.ReleaseJob(world.Timeout);
            wanted.Annotate(AppAnnotations.Operation, operation.Id);
            return Create(Job.Resource, wanted);
        }

        if (world.HasWritten(stored))
        {
            return All(Note($"{Process}: running job/{name}"), Amend(one => one with { Job = job.Metadata.Uid }));
        }

        if (job is { IsFinished: false, Status.Failed: 0 })
        {
            throw new UserException($"job/{name} of another deploy is still running; wait, or delete it");
        }

        return Delete(Job.Resource, stored) ?? world.Await(Process, "the earlier Job", $"job/{name} is being deleted");
    }

    /// <summary>Keeps a failed pod for its log. Any other could still start, after the deploy has failed.</summary>
    public static OperationStep? Abandon(AppWorld world)
    {
        var job = world.FindOwn(Job.Resource, JobNameOf(world.Name));
        if (!world.HasWritten(job) || world.Operation.MigrationPod is not null) return null;

        // After a restore, a person decides whether the Job runs again.
        var isKept = world.Operation.Failure?.Cause == AppCause.Interrupted
            || PodsOf(world, job.Text("metadata", "uid")).Exists(pod => pod.IsFinished);
        return isKept ? null : Delete(Job.Resource, job);
    }

    private static List<Pod> PodsOf(AppWorld world, string jobUid) =>
        world.PodsOf(Process).FindAll(pod => pod.Metadata.ControllerRef?.Uid == jobUid);

    private static OperationStep Follow(AppWorld world, Job job)
    {
        var pod = PodsOf(world, job.Metadata.Uid).MaxBy(one => ProcessState.FailureOf(one, Process) is not null);
        var name = (pod?.Metadata ?? job.Metadata).Name;
        if (job.IsComplete) return All(Note(SuccessNote), Amend(one => one with { MigrationPod = name }));
        if (pod is not null && ProcessSteps.FailureOf(pod, Process) is { } failure) return failure;

        // A Job that may not create its pod, as under a quota, reports that only in an event.
        var rejection = world.Snapshot.All<Event>().LastOrDefault(one => one.InvolvedObject.Uid == job.Metadata.Uid);
        var state = ProcessState.WaitingReasonOf(pod, Process)
            ?? (rejection is null ? ProcessSteps.NoPodIn(world) : $"its pod is rejected: {rejection.Message}");
        if (job.IsFailed)
        {
            var reason = pod is null && rejection is not null ? state : job.Status.Conditions.Find("Failed")!.Message;
            return GiveUp(AppCause.CannotStart, $"{Process} failed: {reason}", Process, pod);
        }

        // Once it runs, its own deadline replaces the timeout.
        return pod?.Status.Phase is null or PodPhase.Pending ? world.Await(Process, "the migration's pod", state, pod)
            : new Wait("the migration") { Detail = $"{Process}: waiting, {state}" };
    }
}
