using System.Collections.Immutable;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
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
internal sealed class JobRound
{
    private readonly Job _job;
    private readonly World _world;
    private readonly IReadOnlyList<Pod> _pods;
    private readonly JobTally _tally;
    private readonly Plan _plan;
    private readonly List<Pod> _removed = [];
    private readonly bool _replacesOnlyFailed;
    private ImmutableArray<Condition> _conditions;
    private DateTimeOffset? _startTime;
    private int _createdCount;

    public JobRound(Plan plan, Job job, IReadOnlyList<Pod> pods, World world)
    {
        _plan = plan;
        _job = job;
        _pods = pods;
        _world = world;
        _conditions = job.Status.Conditions;
        _startTime = job.Status.StartTime;
        _replacesOnlyFailed = job.Spec.PodReplacementPolicy == "Failed";
        var decided = JobVerdict.FromStatus(job.Status);
        _tally = JobTally.Of(job, pods, countsTerminating: decided is null ? !_replacesOnlyFailed : !decided.IsSuccess);
    }

    private JobSpec Spec => _job.Spec;

    private bool IsSuspended => Spec.Suspend == true;

    public Plan Decide()
    {
        var hasResumed = !IsSuspended && _conditions.IsTrue("Suspended");
        if (!IsSuspended && (_startTime is null || hasResumed)) _startTime = _world.Now;

        var verdict = JobVerdict.FromStatus(_job.Status) ?? JudgeFailure() ?? JudgeSuccess();
        if (verdict is not null) End(verdict);
        else if (IsSuspended) RemoveReleased(_tally.Active);
        else Staff();

        var isFinal = verdict is not null && IsSettled;
        if (verdict is not null) Tell(verdict, isFinal);
        else TellSuspension(hasResumed);

        WriteStatus(isFinal && verdict!.IsSuccess);
        // Deleting a pod changes its resourceVersion, so its finalizer is removed in the next sync.
        foreach (var pod in Without(_tally.Releasable(isEnding: verdict is not null), _removed))
        {
            JobReconciler.Release(_plan, pod);
        }

        foreach (var pod in _removed)
        {
            _plan.Event(_job, "Normal", "SuccessfulDelete", $"Deleted pod: {pod.Metadata.Name}");
        }

        if (isFinal) Announce(verdict!);
        else if (verdict is null) AnnounceSuspension(hasResumed);
        return _plan;
    }

    /// <summary>Whether no pod is active, terminating or uncounted.</summary>
    private bool IsSettled => _tally.Active.Count == 0 && _tally.Terminating.Count == 0
        && _tally.IsAllCounted && !_pods.Any(JobPods.IsTracked);

    private JobVerdict? JudgeFailure()
    {
        foreach (var pod in _pods)
        {
            if (PodFailureRules.Judge(Spec.PodFailurePolicy, pod) is ("FailJob", var reason))
            {
                return new(false, "PodFailurePolicy", reason);
            }
        }

        var backoffLimit = Spec.BackoffLimit ?? 6;
        if (_tally.Failed > backoffLimit || HasRestartedTooOften(backoffLimit)) return JobVerdict.BackoffLimitExceeded;
        if (!IsSuspended && Spec.ActiveDeadlineSeconds is { } seconds && _startTime is { } start)
        {
            var left = Saturating.Add(start, Saturating.Seconds(seconds)) - _world.Now;
            if (left <= TimeSpan.Zero) return JobVerdict.DeadlineExceeded;
            _plan.ReconcileAgain(left);
        }

        return _tally.FailedIndexes.Count > Spec.MaxFailedIndexes ? JobVerdict.MaxFailedIndexesExceeded : null;
    }

    // With OnFailure, pods restart in place instead of failing, so restarts count toward the backoff limit.
    private bool HasRestartedTooOften(int backoffLimit)
    {
        if (Spec.Template.Spec.RestartPolicy != "OnFailure") return false;
        var restarts = 0L;
        foreach (var pod in _tally.Active)
        {
            foreach (var status in pod.Status.InitContainerStatuses) restarts += status.RestartCount;
            foreach (var status in pod.Status.ContainerStatuses) restarts += status.RestartCount;

            // Restarts caused by an agent restart are not failures of the workload.
            restarts -= pod.Status.AgentRestartCount;
        }

        return backoffLimit == 0 ? restarts > 0 : restarts >= backoffLimit;
    }

    private JobVerdict? JudgeSuccess()
    {
        if (Spec.IsIndexed
            && JobVerdict.FromSuccessPolicy(Spec.SuccessPolicy, _tally.Completed, Spec.Completions ?? 0) is { } met)
        {
            return met;
        }
        // In a work queue Job (no completions), one success means that the work is done. The other pods exit on their
        // own.
        if (Spec.Completions is not { } completions)
        {
            return _tally.Succeeded > 0 && _tally.Active.Count == 0 ? JobVerdict.CompletionsReached : null;
        }

        if (_tally.Succeeded >= completions) return JobVerdict.CompletionsReached;
        return _tally.FailedIndexes.Count > 0 && _tally.FailedIndexes.Count + _tally.Completed.Count >= completions
            ? JobVerdict.FailedIndexes
            : null;
    }

    private void End(JobVerdict verdict)
    {
        foreach (var pod in _tally.Active) Remove(pod);
        if (!verdict.IsSuccess) _tally.CountAsFailed(_tally.Active.Concat(_tally.Terminating));
    }

    private void Staff()
    {
        var surplus = Spec.IsIndexed ? SurplusIndexed() : [];
        var active = Without(_tally.Active, surplus).ToList();
        var wanted = WantedActive(active.Count);
        surplus.AddRange(active.OrderBy(pod => pod, Expendable.First).Take(Math.Max(0, active.Count - wanted)));
        RemoveReleased(surplus);

        var missing = wanted - active.Count - (_replacesOnlyFailed ? _tally.Terminating.Count : 0);
        if (missing <= 0 || !_world.MayCreate) return;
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
        PodNames.For(_job.Metadata.Name, _job.Metadata.Uid, index).FreeIn(_world, _job, pods);

    private int WantedActive(int active)
    {
        var parallelism = Spec.Parallelism ?? 1;
        // After the first success in a work queue Job, create no more pods but let the running ones finish.
        if (Spec.Completions is not { } completions)
        {
            return _tally.Succeeded > 0 ? Math.Min(active, parallelism) : parallelism;
        }

        return Math.Max(0, Math.Min(completions - _tally.Succeeded - _tally.FailedIndexes.Count, parallelism));
    }

    // Returns the pods whose index has completed, has failed, is out of range or is held by an older pod.
    private List<Pod> SurplusIndexed()
    {
        var held = new HashSet<int>();
        var surplus = new List<Pod>();
        foreach (var pod in _tally.Active.OrderBy(pod => pod.Metadata.CreationTimestamp)
            .ThenBy(pod => pod.Metadata.Name, StringComparer.Ordinal))
        {
            var isWanted = JobPods.IndexOf(pod) is { } index && index < Spec.Completions
                && !_tally.Completed.Contains(index) && !_tally.FailedIndexes.Contains(index) && held.Add(index);
            if (!isWanted) surplus.Add(pod);
        }

        return surplus;
    }

    private void CreateIndexed(int missing)
    {
        var busy = _tally.Active.Concat(_replacesOnlyFailed ? _tally.Terminating : [])
            .Select(JobPods.IndexOf).OfType<int>().ToHashSet();
        var podsOfIndex = _pods.ToLookup(pod => JobPods.IndexOf(pod) ?? -1);
        if (Spec.BackoffLimitPerIndex is null && IsBackingOff()) return;
        for (var index = 0; index < Spec.Completions && missing > 0; index++)
        {
            if (busy.Contains(index) || _tally.Completed.Contains(index) || _tally.FailedIndexes.Contains(index))
            {
                continue;
            }

            var predecessor = _tally.LastFailedOfIndex.GetValueOrDefault(index);
            if (IsBackingOff(predecessor)) continue;
            Create(FreeNames(index, podsOfIndex[index]).First(), index, predecessor);
            missing--;
        }
    }

    private bool IsBackingOff()
    {
        var left = JobBackoff.Remaining(_pods.Where(pod => pod.IsFinished), _world.Now);
        if (left > TimeSpan.Zero) _plan.ReconcileAgain(left);
        return left > TimeSpan.Zero;
    }

    private bool IsBackingOff(Pod? predecessor)
    {
        if (predecessor is null) return false;
        var failures = JobPods.FailureCountOf(predecessor) + JobPods.IgnoredFailureCountOf(predecessor) + 1;
        var left = JobBackoff.Remaining(failures, JobBackoff.FinishedAt(predecessor), _world.Now);
        if (left > TimeSpan.Zero) _plan.ReconcileAgain(left);
        return left > TimeSpan.Zero;
    }

    private void Create(string name, int? index, Pod? predecessor = null)
    {
        var document = JobPods.Make(
            _job, name, index, predecessor, predecessor is not null && _tally.IsIgnored(predecessor));
        _plan.CreateFor(
            _job, Pod.Resource, document,
            Plan.Announcement(_job, "Normal", "SuccessfulCreate", $"Created pod: {name}"));
        _createdCount++;
    }

    private void Remove(Pod pod)
    {
        _plan.Delete(pod);
        _removed.Add(pod);
    }

    // These pods are surplus, not failed. Remove the finalizer before deleting them, so that they are not counted.
    private void RemoveReleased(IReadOnlyList<Pod> pods)
    {
        foreach (var pod in pods.Where(JobPods.IsTracked)) JobReconciler.Release(_plan, pod);
        foreach (var pod in pods) Remove(pod);
    }

    private static IEnumerable<Pod> Without(IEnumerable<Pod> pods, IReadOnlyCollection<Pod> others)
    {
        // Compare by UID. Record equality compares every field and is slow.
        var uids = others.Select(pod => pod.Metadata.Uid).ToHashSet();
        return pods.Where(pod => !uids.Contains(pod.Metadata.Uid));
    }

    private void Tell(JobVerdict verdict, bool isFinal)
    {
        Set(verdict.InterimCondition, "True", verdict.Reason, verdict.Message);
        if (isFinal) Set(verdict.FinalCondition, "True", verdict.Reason, verdict.Message);
    }

    private void TellSuspension(bool hasResumed)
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
        var staying = Without(_tally.Active, _removed).ToList();
        var completed = _tally.Completed.ToString();
        _plan.SetStatus(_job, _job with
        {
            Status = _job.Status with
            {
                Conditions = _conditions,
                StartTime = _startTime,
                CompletionTime = isComplete ? _world.Now : _job.Status.CompletionTime,
                Active = staying.Count + _createdCount,
                Ready = staying.Count(pod => pod.IsReady),
                Terminating = _tally.Terminating.Count + _removed.Count,
                Succeeded = _tally.CountedSucceeded,
                Failed = _tally.CountedFailed,
                UncountedTerminatedPods = _tally.Uncounted,
                CompletedIndexes = completed.Length == 0 ? null : completed,
                FailedIndexes = Spec.BackoffLimitPerIndex is null ? null : _tally.FailedIndexes.ToString(),
            },
        });
    }

    private void Announce(JobVerdict verdict)
    {
        if (verdict.IsSuccess) _plan.Event(_job, "Normal", "Completed", "Job completed");
        else _plan.Event(_job, "Warning", verdict.Reason, verdict.Message);
    }

    private void AnnounceSuspension(bool hasResumed)
    {
        if (IsSuspended && !_job.Status.Conditions.IsTrue("Suspended"))
        {
            _plan.Event(_job, "Normal", "Suspended", "Job suspended");
        }
        else if (hasResumed) _plan.Event(_job, "Normal", "Resumed", "Job resumed");
    }
}
