using System.Collections.Immutable;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Ownership;
using ControlPlane.Controllers.Pods;

namespace ControlPlane.Controllers.Jobs;

/// <summary>
/// One sync of an unfinished Job: counts its pods, evaluates the success and failure criteria, and then finishes,
/// suspends or scales it.
/// </summary>
/// <remarks>
/// The steps are ordered so that a crash between any two is safe: pods first, then the status that records them, then
/// the finalizers that the status makes unnecessary, then the events.
/// </remarks>
internal sealed class JobSync
{
    /// <summary>Such a Job neither creates nor deletes pods until its running pods have exited.</summary>
    public const string StoppingAnnotation = "controlplane.dev/stopping";

    private readonly Job _job;
    private readonly World _world;
    private readonly IReadOnlyList<Pod> _pods;
    private readonly JobPodCounts _counts;
    private readonly Plan _plan;
    private readonly TaskSteering _steering;
    private readonly List<Pod> _removed = [];
    private readonly bool _replacesOnlyFailed;
    private ImmutableArray<Condition> _conditions;
    private DateTimeOffset? _startTime;
    private int _createdCount;

    public JobSync(Plan plan, Job job, IReadOnlyList<Pod> pods, World world)
    {
        _plan = plan;
        _job = job;
        _pods = TaskDisruptions.Apply(job, [.. pods.Select(JobPods.WithGangOutcome)]);
        _world = world;
        _steering = new(plan, job, _pods, world);
        _conditions = job.Status.Conditions;
        _startTime = job.Status.StartTime;
        _replacesOnlyFailed = job.Spec.PodReplacementPolicy == "Failed";
        var decided = JobOutcome.FromStatus(job.Status);
        _counts = JobPodCounts.Of(
            job, _pods, countsTerminating: decided is null ? !_replacesOnlyFailed : !decided.IsSuccess);
    }

    private JobSpec Spec => _job.Spec;

    private bool IsSuspended => Spec.Suspend == true;

    public static bool IsStopping(Job job) => job.Metadata.Annotations?.ContainsKey(StoppingAnnotation) == true;

    public Plan Decide()
    {
        if (IsStopping(_job) && _counts.Active.Any(pod => pod.Status.StartTime is not null)) return _plan;
        var hasResumed = !IsSuspended && _conditions.IsTrue("Suspended");
        if (!IsSuspended && (_startTime is null || hasResumed)) _startTime = _world.Now;

        // The other ranks of `job run` often crash once the one that ends the job has exited.
        var early = JobMarkers.NameOf(_job.Metadata) is null ? null : CheckSuccessPolicy();
        var outcome = JobOutcome.FromStatus(_job.Status) ?? early ?? CheckFailure() ?? CheckSuccess()
            ?? JobGangs.CheckRestart(_job, _counts, _world) ?? _steering.CheckSubmission()
            ?? (_counts.Active.Count == 0 ? _steering.CheckInputs() : null);
        if (outcome is not null) Terminate(outcome);
        else if (IsSuspended) RemoveReleased(_counts.Active);
        else ManagePods();

        if (outcome?.IsSuccess != true) RecordFirstFailure();
        var isFinal = outcome is not null && IsDrained;
        if (outcome is not null) SetOutcomeConditions(outcome, isFinal);
        else SetSuspendedCondition(hasResumed);

        WriteStatus(isFinal && outcome!.IsSuccess);
        // Deleting a pod changes its resourceVersion, so its finalizer is removed in the next sync.
        foreach (var pod in Without(_counts.Releasable(isFinishing: outcome is not null), _removed))
        {
            JobReconciler.Release(_plan, pod);
        }

        foreach (var pod in _removed)
        {
            _plan.Event(_job, "Normal", "SuccessfulDelete", $"Deleted pod: {pod.Metadata.Name}");
        }

        if (isFinal) RecordOutcomeEvent(outcome!);
        else if (outcome is null) RecordSuspensionEvent(hasResumed);
        return _plan;
    }

    /// <summary>Whether no pod is active, terminating or uncounted.</summary>
    private bool IsDrained => _counts.Active.Count == 0 && _counts.Terminating.Count == 0
        && _counts.IsAllCounted && !_pods.Any(JobPods.IsTracked);

    private JobOutcome? CheckFailure()
    {
        foreach (var pod in _pods)
        {
            if (PodFailureRules.Evaluate(Spec, pod) is ("FailJob", var reason))
            {
                return new(false, "PodFailurePolicy", reason);
            }
        }

        var backoffLimit = Spec.BackoffLimit ?? 6;
        if (_counts.Failed > backoffLimit || HasRestartedTooOften(backoffLimit)) return JobOutcome.BackoffLimitExceeded;
        if (!IsSuspended && Spec.ActiveDeadlineSeconds is { } seconds && _startTime is { } start)
        {
            var left = Saturating.Add(start, Saturating.Seconds(seconds)) - _world.Now;
            if (left <= TimeSpan.Zero) return JobOutcome.DeadlineExceeded;
            _plan.RequeueAfter(left);
        }

        return _counts.FailedIndexes.Count > Spec.MaxFailedIndexes ? JobOutcome.MaxFailedIndexesExceeded : null;
    }

    // With OnFailure, pods restart in place instead of failing, so restarts count toward the backoff limit.
    private bool HasRestartedTooOften(int backoffLimit)
    {
        if (Spec.Template.Spec.RestartPolicy != "OnFailure") return false;
        var restarts = 0L;
        foreach (var pod in _counts.Active)
        {
            foreach (var status in pod.Status.InitContainerStatuses) restarts += status.RestartCount;
            foreach (var status in pod.Status.ContainerStatuses) restarts += status.RestartCount;

            // Restarts caused by an agent restart are not failures of the workload.
            restarts -= pod.Status.AgentRestartCount;
        }

        return backoffLimit == 0 ? restarts > 0 : restarts >= backoffLimit;
    }

    private JobOutcome? CheckSuccessPolicy() => !Spec.IsIndexed ? null
        : JobOutcome.FromSuccessPolicy(Spec.SuccessPolicy, _counts.Completed, Spec.Completions ?? 0);

    private JobOutcome? CheckSuccess()
    {
        if (CheckSuccessPolicy() is { } met) return met;

        // In a work queue Job (no completions), one success means that the work is done. The other pods exit on their
        // own.
        if (Spec.Completions is not { } completions)
        {
            return _counts.Succeeded > 0 && _counts.Active.Count == 0 ? JobOutcome.CompletionsReached : null;
        }

        if (_counts.Succeeded >= completions) return JobOutcome.CompletionsReached;
        return _counts.FailedIndexes.Count > 0 && _counts.FailedIndexes.Count + _counts.Completed.Count >= completions
            ? JobOutcome.FailedIndexes
            : null;
    }

    private void Terminate(JobOutcome outcome)
    {
        foreach (var pod in _counts.Active) Remove(pod);
        if (!outcome.IsSuccess) _counts.CountAsFailed(_removed.Concat(_counts.Terminating));
    }

    private void ManagePods()
    {
        var surplus = Spec.IsIndexed ? SurplusIndexed() : [];
        var active = Without(_counts.Active, surplus).ToList();
        var wanted = DesiredActive(active.Count);
        surplus.AddRange(
            active.OrderBy(pod => pod, PodDeletionOrder.Instance).Take(Math.Max(0, active.Count - wanted)));
        RemoveReleased(surplus);
        if (surplus.Count == 0) _steering.Redirect();
        if (surplus.Count == 0 && _counts.Completed.Contains(0)) _steering.StopAwaitingFirstTask();
        if (surplus.Count == 0) JobGangs.RecordSuccesses(_plan, _job, _counts, _world);

        var missing = wanted - active.Count - (_replacesOnlyFailed ? _counts.Terminating.Count : 0);
        if (missing <= 0 || !_world.MayCreate || _steering.AwaitsInput()) return;
        if (_pods.Count == 0 && CreationLimits.Explain("Job", wanted) is { } note)
        {
            _plan.Event(_job, "Normal", "PodsHeldBack", note);
        }

        missing = CreationLimits.Allow(missing, active.Count(pod => !pod.IsBound));
        if (missing <= 0) return;
        if (Spec.IsIndexed)
        {
            CreateIndexed(missing);
            return;
        }

        if (IsBackingOff()) return;
        foreach (var name in FreeNames(null, _pods).Take(missing)) Create(name, null);
    }

    private IEnumerable<string> FreeNames(int? index, IEnumerable<Pod> pods) =>
        PodNames.For(_job.Metadata.Name, JobPods.NameKeyOf(_job), index).FreeIn(_world, _job, pods);

    private int DesiredActive(int active)
    {
        var parallelism = Spec.Parallelism ?? 1;
        // After the first success in a work queue Job, create no more pods but let the running ones finish.
        if (Spec.Completions is not { } completions)
        {
            return _counts.Succeeded > 0 ? Math.Min(active, parallelism) : parallelism;
        }

        return Math.Max(0, Math.Min(completions - _counts.Succeeded - _counts.FailedIndexes.Count, parallelism));
    }

    // Returns the pods whose index has completed, has failed, is out of range or is held by an older pod.
    private List<Pod> SurplusIndexed()
    {
        var held = new HashSet<int>();
        var surplus = new List<Pod>();
        foreach (var pod in _counts.Active.OrderBy(pod => pod.Metadata.CreationTimestamp)
            .ThenBy(pod => pod.Metadata.Name, StringComparer.Ordinal))
        {
            var isWanted = JobMarkers.IndexOf(pod) is { } index && index < Spec.Completions
                && !_counts.Completed.Contains(index) && !_counts.FailedIndexes.Contains(index) && held.Add(index);
            if (!isWanted) surplus.Add(pod);
        }

        return surplus;
    }

    private void CreateIndexed(int missing)
    {
        var busy = _counts.Active.Concat(_replacesOnlyFailed ? _counts.Terminating : [])
            .Select(JobMarkers.IndexOf).OfType<int>().ToHashSet();
        var podsOfIndex = _pods.ToLookup(pod => JobMarkers.IndexOf(pod) ?? -1);
        if (Spec.BackoffLimitPerIndex is null && IsBackingOff()) return;
        for (var index = 0; index < Spec.Completions && missing > 0; index++)
        {
            if (busy.Contains(index) || _counts.Completed.Contains(index) || _counts.FailedIndexes.Contains(index))
            {
                continue;
            }

            var predecessor = _counts.LastFailedOfIndex.GetValueOrDefault(index);
            if (IsBackingOff(predecessor)) continue;
            Create(FreeNames(index, podsOfIndex[index]).First(), index, predecessor);
            missing--;
        }
    }

    private bool IsBackingOff()
    {
        var left = JobBackoff.Remaining(_pods.Where(pod => pod.IsFinished && !JobPods.WasRevoked(pod)), _world.Now);
        if (left > TimeSpan.Zero) _plan.RequeueAfter(left);
        return left > TimeSpan.Zero;
    }

    private bool IsBackingOff(Pod? predecessor)
    {
        if (predecessor is null || JobPods.WasRevoked(predecessor)) return false;
        var failures = JobPods.FailureCountOf(predecessor) + JobPods.IgnoredFailureCountOf(predecessor) + 1;

        // Its count also has the pods that were only redirected, and the node that it waits for may return any time.
        if (predecessor.Status.Reason == JobMarkers.NoFilesReason) failures = Math.Min(failures, 3);
        var left = JobBackoff.Remaining(failures, JobBackoff.FinishedAt(predecessor), _world.Now);
        if (left > TimeSpan.Zero) _plan.RequeueAfter(left);
        return left > TimeSpan.Zero;
    }

    private void Create(string name, int? index, Pod? predecessor = null)
    {
        var isIgnored = predecessor is not null && _counts.IsIgnored(predecessor);
        _plan.CreateFor(
            _job, Pod.Resource,
            () => _steering.Complete(JobPods.Build(_job, name, index, predecessor, isIgnored), predecessor),
            Plan.EventOnCreate(_job, "Normal", "SuccessfulCreate", $"Created pod: {name}"));
        _createdCount++;
    }

    private void Remove(Pod pod)
    {
        if (_plan.TryAssume(_world, ChildDeletion.GroupOf(pod), () => _plan.Delete(pod))) _removed.Add(pod);
    }

    // These pods are surplus, not failed. Remove the finalizer before deleting them, so that they are not counted.
    private void RemoveReleased(IReadOnlyList<Pod> pods)
    {
        foreach (var pod in pods.Where(JobPods.IsTracked))
        {
            _plan.TryAssume(_world, ChildDeletion.GroupOf(pod), () => JobReconciler.RemoveFinalizer(_plan, pod));
        }

        foreach (var pod in pods) Remove(pod);
    }

    private static IEnumerable<Pod> Without(IEnumerable<Pod> pods, IReadOnlyCollection<Pod> others)
    {
        // Compare by UID. Record equality compares every field and is slow.
        var uids = others.Select(pod => pod.Metadata.Uid).ToHashSet();
        return pods.Where(pod => !uids.Contains(pod.Metadata.Uid));
    }

    // In the status that first counts the pod, so before its finalizer is removed.
    private void RecordFirstFailure()
    {
        if (JobMarkers.NameOf(_job.Metadata) is null || _counts.FailedIndexes.Count == 0) return;
        if (_conditions.IsTrue(TaskFailure.ConditionType)) return;
        var failed = _pods.Where(pod => pod.Status.Phase == PodPhase.Failed && !_counts.IsIgnored(pod))
            .Where(pod => JobMarkers.IndexOf(pod) is { } index && _counts.FailedIndexes.Contains(index))
            .Where(pod => !pod.Metadata.IsBeingDeleted);
        if (TaskFailure.InOrder(failed).Select(TaskFailure.Of).FirstOrDefault() is not { } first) return;
        Set(TaskFailure.ConditionType, "True", first.Reason, first.Message);
    }

    private void SetOutcomeConditions(JobOutcome outcome, bool isFinal)
    {
        Set(outcome.InterimCondition, "True", outcome.Reason, outcome.Message);
        if (isFinal) Set(outcome.FinalCondition, "True", outcome.Reason, outcome.Message);
    }

    private void SetSuspendedCondition(bool hasResumed)
    {
        if (IsSuspended) Set("Suspended", "True", "JobSuspended", "Job suspended");
        else if (hasResumed) Set("Suspended", "False", "JobResumed", "Job resumed");
    }

    private void Set(string type, string status, string reason, string message)
    {
        if (_conditions.Find(type)?.Status == status) return;
        _conditions = _conditions.Set(new()
        {
            Type = type,
            Status = status,
            LastProbeTime = _world.Now,
            LastTransitionTime = _world.Now,
            Reason = reason,
            Message = message,
        });
    }

    private void WriteStatus(bool isComplete)
    {
        var staying = Without(_counts.Active, _removed).ToList();
        var completed = _counts.Completed.ToString();
        _plan.SetStatus(_job, _job with
        {
            Status = _job.Status with
            {
                Conditions = _conditions,
                StartTime = _startTime,
                CompletionTime = isComplete ? _world.Now : _job.Status.CompletionTime,
                Active = staying.Count + _createdCount,
                Ready = staying.Count(pod => pod.IsReady),
                Terminating = _counts.Terminating.Count + _removed.Count,
                Succeeded = _counts.CountedSucceeded,
                Failed = _counts.CountedFailed,
                UncountedTerminatedPods = _counts.Uncounted,
                CompletedIndexes = completed.Length == 0 ? null : completed,
                FailedIndexes = Spec.BackoffLimitPerIndex is null ? null : _counts.FailedIndexes.ToString(),
            },
        });
    }

    private void RecordOutcomeEvent(JobOutcome outcome)
    {
        if (outcome.IsSuccess) _plan.Event(_job, "Normal", "Completed", "Job completed");
        else _plan.Event(_job, "Warning", outcome.Reason, outcome.Message);
    }

    private void RecordSuspensionEvent(bool hasResumed)
    {
        if (IsSuspended && !_job.Status.Conditions.IsTrue("Suspended"))
        {
            _plan.Event(_job, "Normal", "Suspended", "Job suspended");
        }
        else if (hasResumed) _plan.Event(_job, "Normal", "Resumed", "Job resumed");
    }
}
