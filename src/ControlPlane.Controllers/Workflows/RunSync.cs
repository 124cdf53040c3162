using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.CronJobs;
using ControlPlane.Controllers.Jobs;

namespace ControlPlane.Controllers.Workflows;

/// <summary>One reconciliation of an unfinished run.</summary>
internal sealed class RunSync(WorkflowRun run, World world)
{
    private const string UpstreamFailed = "UpstreamFailed", Stopped = "Stopped", StopMessage = "the run was stopped";
    private const string JobRejected = "JobRejected";
    private const int MessageLengthMax = 500, DefaultParallelism = 10;

    // The status holds all items and outputs, and must fit in one object even if JSON escapes every byte.
    private const int ItemsMax = 500, OutputBytesMax = 100_000;

    // How long the cache of pods may lag behind that of Jobs.
    private static readonly TimeSpan PodTimeout = TimeSpan.FromMinutes(1);

    // Outlasts the restart of a webhook. A step's activeDeadlineSeconds can shorten it.
    private static readonly TimeSpan RejectionTimeout = TimeSpan.FromMinutes(10);

    private readonly Plan _plan = new();
    private readonly List<WorkflowStepStatus> _items = [.. run.Status.Items];

    private readonly Dictionary<string, WorkflowStepStatus> _recorded =
        run.Status.Steps.DistinctBy(step => step.Name).ToDictionary(step => step.Name);

    private readonly bool _hasRunningJob = run.Status.Steps.Concat(run.Status.Items)
        .Any(step => step is { Phase: WorkflowPhase.Running, Job: not null });

    private int _outputBytes = run.Status.Steps.Concat(run.Status.Items).Sum(step => StepOutputs.SizeOf(step.Outputs));

    public Plan Decide()
    {
        var steps = StepOrder.Layers(run.Spec.Steps).SelectMany(layer => layer).ToList();
        var isPlanned = run.Status.Attempt == run.Spec.Attempt && steps.All(step => _recorded.ContainsKey(step.Name));
        var results = isPlanned ? steps.ConvertAll(step => Advance(step, _recorded[step.Name])) : BeginAttempt(steps);
        var failed = results.FindAll(step => step.Phase == WorkflowPhase.Failed);
        var isFinished = results.All(step => step.HasEnded);
        var outcome = failed.Count > 0 ? WorkflowPhase.Failed : WorkflowPhase.Succeeded;
        var problems = failed
            .Concat(results.Concat(_items).Where(step => step is { HasEnded: false, Message: not null }))
            .Select(step => $"step {step.DisplayName} {VerbOf(step)}: {step.Message}")
            .ToList();
        return _plan.SetStatus(run, run with
        {
            Status = new()
            {
                Attempt = run.Spec.Attempt,
                Phase = isFinished ? outcome : WorkflowPhase.Running,
                Message = problems.Count == 0 ? null : Excerpt.Of(string.Join("; ", problems), MessageLengthMax),
                CompletionTime = isFinished ? world.Now : null,
                Steps = [.. results],
                Items = [.. _items],

                // The API server derives them from the phase.
                Conditions = run.Status.Conditions,
            },
        });
    }

    private static string VerbOf(WorkflowStepStatus step) => step.Phase switch
    {
        WorkflowPhase.Pending => "cannot start",
        WorkflowPhase.Running => "waits",
        _ => "failed",
    };

    // Keeps the results of the previous attempt, except those of the failed steps and items and of all later steps.
    private List<WorkflowStepStatus> BeginAttempt(List<WorkflowStep> sorted)
    {
        var repeated = new HashSet<string>();
        return sorted.ConvertAll(step =>
        {
            var isOutdated = repeated.Overlaps(step.After);
            var recorded = _recorded.GetValueOrDefault(step.Name);
            if (recorded is { Phase: not WorkflowPhase.Failed } && !isOutdated) return recorded;
            repeated.Add(step.Name);
            _items.RemoveAll(item => item.Name == step.Name && (isOutdated || item.Phase != WorkflowPhase.Succeeded));
            return Pending(step, index: null);
        });
    }

    private WorkflowStepStatus Pending(WorkflowStep step, int? index) => new()
    {
        Name = step.Name,
        Index = index,
        Phase = WorkflowPhase.Pending,
        Job = step.ForEach is null || index is not null ? StepJobs.NameOf(run, step, index) : null,
    };

    // The status is that of the step, or of one of its items.
    private WorkflowStepStatus Advance(WorkflowStep step, WorkflowStepStatus status)
    {
        if (status.HasEnded) return status;
        try
        {
            var isRunning = status.Phase == WorkflowPhase.Running;
            if (status.Job is null) return isRunning ? AdvanceItems(step, status) : Start(step, status);
            var job = world.Get<Job>(run.Metadata.Namespace, status.Job);
            if (job?.Metadata.ControllerRef?.Uid != run.Metadata.Uid) job = null;
            if (job is null && !isRunning) return Start(step, status);
            var pods = job is { IsFinished: false, Metadata.IsBeingDeleted: false } ? new StepPods(job, world) : null;
            status = Observe(status, job, pods);
            if (status.Phase == WorkflowPhase.Succeeded)
            {
                return step.Outputs.IsEmpty ? status : WithOutputs(step, status, job!);
            }

            if (!run.IsStopped) return status;
            if (status.HasEnded) return Fail(status, Stopped, StopMessage);
            if (pods!.AreAllLost && JobSync.IsStopping(job!))
            {
                return Fail(status, Stopped, $"{StopMessage}, but a pod may still run on a node that is not ready");
            }

            _plan.Independently($"stop/{status.Job}", () => StepStop.Stop(_plan, job!, world));
            return world.RejectionOf($"stop/{status.Job}") is { } error ? WithMessage(status, error) : status;
        }
        catch (StepException failure)
        {
            return Fail(status, failure.Reason, failure.Message);
        }
    }

    private WorkflowStepStatus Start(WorkflowStep step, WorkflowStepStatus status)
    {
        var parents = step.After.Select(parent => _recorded[parent]).ToList();
        if (!parents.All(parent => parent.HasEnded)) return status;
        if (SkipCause(step, parents) is var (reason, message))
        {
            return status with { Phase = WorkflowPhase.Skipped, Job = null, Reason = reason, Message = message };
        }

        if (run.IsStopped) return Fail(status, Stopped, StopMessage);
        if (status.Job is not { } name) return step.ForEach is { } source ? FanOut(step, source, status) : status;
        if (HeldSchedules.AreHeld(world))
        {
            return status with { Reason = null, StartTime = null, Message = ScheduleHold.Message };
        }

        var index = status.Index;
        if (world.RejectionOf(name) is { } error) status = Reject(step, status, error);
        else StepJobs.CheckSize(step, StepInputs.Of(run, step, index));
        if (status.HasEnded) return status;

        // The plan keeps neither the Job nor its inputs, because it can have 500 of them.
        _plan.Independently(name, () => _plan.CreateFor(
            run, Job.Resource, () => HeldSchedules.SuspendIfRestored(
                StepJobs.Build(run, step, name, StepInputs.Of(run, step, index)), run.Metadata, world),
            Plan.EventOnCreate(run, "Normal", "SuccessfulCreate", $"Created job {name}")));
        return status.Reason == JobRejected ? status : status with { Message = null };
    }

    // The start time is that of the first rejection, so that the timeout survives an election.
    private WorkflowStepStatus Reject(WorkflowStep step, WorkflowStepStatus status, string error)
    {
        status = WithMessage(status, error) with { Reason = JobRejected, StartTime = status.StartTime ?? world.Now };

        // The run's own Jobs may yet free the quota, with ttlSecondsAfterFinished.
        var isQuota = error.Contains("exceeded quota", StringComparison.Ordinal);
        if (isQuota && _hasRunningJob) return status with { StartTime = null };

        var seconds = Math.Min(StepJobs.DeadlineSecondsOf(step) ?? long.MaxValue, RejectionTimeout.TotalSeconds);
        var left = Saturating.Add(status.StartTime!.Value, Saturating.Seconds(seconds)) - world.Now;
        if (left <= TimeSpan.Zero)
        {
            var remedy = isQuota ? "; the Jobs of finished runs count too, so lower the history limits" : "";
            return Fail(status, JobRejected, status.Message + remedy);
        }

        _plan.RequeueAfter(left);
        return status;
    }

    private static WorkflowStepStatus WithMessage(WorkflowStepStatus status, string message) =>
        status with { Message = Excerpt.Of(message, MessageLengthMax) };

    // Only records the items, because a Job must be in the stored status before it exists.
    private WorkflowStepStatus FanOut(WorkflowStep step, WorkflowFanOut source, WorkflowStepStatus status)
    {
        var count = StepInputs.ItemsOf(run, source).Count;
        var kept = _items.FindAll(item => item.Name == step.Name);
        if (_items.Count - kept.Count + count > ItemsMax)
        {
            return Fail(status, "TooManyItems",
                $"its {count} items take the run past the limit of {ItemsMax}; put more work in each item");
        }

        _items.RemoveAll(item => item.Name == step.Name);
        _items.AddRange(Enumerable.Range(0, count)
            .Select(index => kept.Find(item => item.Index == index) ?? Pending(step, index)));
        return status with { Phase = WorkflowPhase.Running, StartTime = world.Now };
    }

    // Items start in order, so the first unfinished ones include all that have a Job, whatever the cache shows.
    private WorkflowStepStatus AdvanceItems(WorkflowStep step, WorkflowStepStatus status)
    {
        var slots = run.IsStopped ? ItemsMax : step.ForEach?.Parallelism ?? DefaultParallelism;
        for (var index = 0; index < _items.Count && slots > 0; index++)
        {
            if (_items[index].Name != step.Name || _items[index].HasEnded) continue;
            _items[index] = Advance(step, _items[index]);
            slots--;
        }

        var items = _items.FindAll(item => item.Name == step.Name);
        if (!items.All(item => item.HasEnded)) return status;
        return items.FindAll(item => item.Phase == WorkflowPhase.Failed) is [var first, ..] failed
            ? Fail(status, "ItemsFailed",
                $"{failed.Count} of {items.Count} items failed; item {first.Index}: {first.Message}")
            : status with { Phase = WorkflowPhase.Succeeded, CompletionTime = world.Now };
    }

    private WorkflowStepStatus WithOutputs(WorkflowStep step, WorkflowStepStatus status, Job job)
    {
        var pod = world.OwnedBy<Pod>(job).Where(one => one.Status.Phase == PodPhase.Succeeded)
            .MaxBy(one => (one.Metadata.CreationTimestamp, one.Metadata.Name));
        if (pod is null)
        {
            if (world.Now - status.CompletionTime >= PodTimeout)
            {
                return Fail(status, "OutputsLost", "its pod was removed before its outputs were read; retry the run");
            }

            _plan.RequeueAfter(PodTimeout);
            return status with { Phase = WorkflowPhase.Running, CompletionTime = null };
        }

        var outputs = StepOutputs.Read(step, pod);
        var total = _outputBytes + StepOutputs.SizeOf(outputs);
        if (total > OutputBytesMax) throw StepOutputs.TooLarge("the run's outputs", OutputBytesMax);
        _outputBytes = total;
        return status with { Outputs = outputs };
    }

    private WorkflowStepStatus Fail(WorkflowStepStatus status, string reason, string message) => status with
    {
        Phase = WorkflowPhase.Failed,
        Job = status.Phase == WorkflowPhase.Pending ? null : status.Job,
        StartTime = status.Phase == WorkflowPhase.Pending ? null : status.StartTime,
        Reason = reason,
        Message = message,
        CompletionTime = status.CompletionTime ?? world.Now,
    };

    /// <param name="pods">Null if the Job has finished or is deleted.</param>
    private WorkflowStepStatus Observe(WorkflowStepStatus status, Job? job, StepPods? pods)
    {
        var now = world.Now;
        var start = job?.Metadata.CreationTimestamp ?? status.StartTime;
        status = status with { StartTime = start, Reason = null, Message = null };

        // A Job finishes only once all its pods have stopped, which the agent of a lost node never confirms.
        var outcome = pods is { AreAllLost: true, MayOverlap: true } ? JobOutcome.FromStatus(job!.Status) : null;
        var decided = outcome is null ? null : job!.Status.Conditions.Find(outcome.InterimCondition);
        if (pods is not null && outcome is null)
        {
            if (pods.NeedsPolling) _plan.RequeueAfter(StepPods.PollInterval);
            return status with { Phase = WorkflowPhase.Running, Message = pods.DescribeWait() };
        }

        if (outcome is { IsSuccess: true })
        {
            return status with { Phase = WorkflowPhase.Succeeded, CompletionTime = decided!.LastTransitionTime ?? now };
        }

        if (job is { IsComplete: true })
        {
            return status with { Phase = WorkflowPhase.Succeeded, CompletionTime = job.Status.CompletionTime ?? now };
        }

        var failure = decided ?? job?.Status.Conditions.Find("Failed")
            ?? new() { Reason = "JobDeleted", Message = "its Job was deleted before it finished" };
        return status with
        {
            Phase = WorkflowPhase.Failed,
            Reason = failure.Reason,
            Message = Excerpt.Of(failure.Message ?? "", MessageLengthMax),
            CompletionTime = failure.LastTransitionTime ?? now,
        };
    }

    // A step that was skipped because of a failure passes that failure on, so one handler can cover a whole chain.
    private static (string Reason, string? Message)? SkipCause(WorkflowStep step, List<WorkflowStepStatus> parents) =>
        (step.When, parents.Find(HasFailure)) switch
        {
            ("AllEnded", _) or ("AnyFailed", not null) => null,
            ("AnyFailed", null) => ("NotNeeded", "no step before it failed"),
            (_, { Phase: WorkflowPhase.Failed } failed) => (UpstreamFailed, $"step {failed.Name} failed"),
            (_, { } blocked) => (UpstreamFailed, blocked.Message),
            _ => parents.Find(parent => parent.Phase == WorkflowPhase.Skipped) is { } skipped
                ? ("NotNeeded", $"step {skipped.Name} was skipped") : null,
        };

    private static bool HasFailure(WorkflowStepStatus step) =>
        step is { Phase: WorkflowPhase.Failed } or { Reason: UpstreamFailed };
}
