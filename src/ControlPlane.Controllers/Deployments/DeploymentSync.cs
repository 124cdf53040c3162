using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Ownership;

namespace ControlPlane.Controllers.Deployments;

/// <summary>
/// One sync of a Deployment: finds the current ReplicaSet, performs one scaling step and updates the status.
/// </summary>
/// <remarks>
/// Each sync takes a single step (create a set, scale up or scale down) and waits to observe it. This keeps the rollout
/// within its limits.
/// </remarks>
internal sealed class DeploymentSync
{
    private const string Progressing = "Progressing";
    private const string ScalingGroup = "scale";

    private readonly Plan _plan;
    private readonly Deployment _deployment;
    private readonly World _world;
    private readonly RolloutLimits _limits;
    private readonly List<PlannedReplicaSet> _sets;
    private readonly AutomaticRollback _rollback;

    // The set with the Deployment's template, and the one that gets its replicas. They differ after a rollback.
    private readonly PlannedReplicaSet? _latest;
    private readonly PlannedReplicaSet? _current;
    private readonly List<PlannedReplicaSet> _old;

    // The reason and message of a rejected write of a ReplicaSet, or null.
    private (string Reason, string Message)? _failure;

    /// <param name="sets">All of the Deployment's ReplicaSets, including those scaled to zero.</param>
    public DeploymentSync(Plan plan, Deployment deployment, IEnumerable<ReplicaSet> sets, World world)
    {
        _plan = plan;
        _deployment = deployment;
        _world = world;
        _limits = RolloutLimits.Of(deployment);
        _sets = [.. sets.Select(set => new PlannedReplicaSet(set)).OrderBy(set => set.Set.Metadata.CreationTimestamp)
            .ThenBy(set => set.Name, StringComparer.Ordinal)];
        // Version 0.1 created separate sets for templates that differ only in empty values. The newest has the pods.
        _latest = _sets.Where(set => Templates.AreEqual(set.Set.Spec.Template, deployment.Spec.Template))
            .MaxBy(set => Revisions.Of(set.Set));
        _rollback = new(plan, deployment, _latest, _sets);
        _current = _rollback.Substitute ?? _latest;
        _old = [.. _sets.Where(set => set != _current)];
    }

    private DeploymentSpec Spec => _deployment.Spec;

    private bool IsRolledBack => _current != _latest;

    private bool HasDeadline => Spec.ProgressDeadlineSeconds is { } seconds && seconds != int.MaxValue;

    /// <summary>Updates only the status, for a Deployment that must not change its ReplicaSets.</summary>
    public void UpdateCounts() => UpdateStatus(new(_deployment, _limits, _latest, _sets, _world.Now));

    public void Decide()
    {
        if (_current is not null && !IsRolledBack) SyncRevision(_current);

        // An autoscaler must not add pods to a set that is about to be stopped.
        var stopsFirst = StopFirst.AppliesTo(_deployment);
        if (Spec.Paused == true || (IsBeingScaled && !stopsFirst))
        {
            ScaleProportionally();
            Write();
            if (Spec.Paused == true) CleanUp();
            UpdateStatus(CalculateStatus());
            return;
        }

        if (Spec.Strategy.IsRecreate || stopsFirst) Recreate();
        else RollingUpdate();
    }

    // Each set's annotation records the Deployment size that it was last scaled for.
    private bool IsBeingScaled =>
        _sets.Any(set => set.Replicas > 0 && Revisions.Number(set.Set, Revisions.DesiredReplicas) is { } desired
            && desired != _deployment.Replicas);

    // Scaling alone does not count, or an autoscaler would keep a failed rollout from timing out.
    private bool IsNewRollout => _deployment.Status.ObservedGeneration != _deployment.Metadata.Generation
        && (_latest is null || Revisions.Of(_latest.Set) < NextRevision || !IsBeingScaled);

    private void RollingUpdate()
    {
        if (_current is null)
        {
            CreateReplicaSet(Math.Min(
                Spec.Replicas ?? 1, Math.Max(
                    0, _deployment.Replicas + _limits.MaxSurge - Saturating.Sum(_sets.Select(set => set.Replicas)))));
            return;
        }

        ScaleUpCurrent(_current);
        if (!_current.IsScaled) ScaleDownOld(_current);
        Finish();
    }

    private void Recreate()
    {
        foreach (var set in _old) set.Scale(0);
        if (_old.Any(set => set.IsScaled) || _old.Any(MayHavePods))
        {
            Finish();
            return;
        }

        if (_current is null)
        {
            CreateReplicaSet(_deployment.Replicas);
            return;
        }

        _current.Scale(_deployment.Replicas);
        Finish();
    }

    // Terminating pods still hold resources that the new pods need. Until a set has observed its scale-down, its
    // newest pods may be missing from the cache.
    private bool MayHavePods(PlannedReplicaSet set) =>
        set.Set.Status.ObservedGeneration != set.Set.Metadata.Generation
        || _world.OwnedBy<Pod>(set.Set).Any(AwaitExit);

    // Returns whether the pod may still run. Unlike Recreate, stop-first does not wait for a lost node.
    private bool AwaitExit(Pod pod)
    {
        if (pod.IsFinished) return false;
        if (Spec.Strategy.IsRecreate || StopFirst.PresumedExitOf(pod) is not { } exit) return true;
        if (exit <= _world.Now) return false;
        _plan.RequeueAfter(exit - _world.Now);
        return true;
    }

    private void ScaleUpCurrent(PlannedReplicaSet current)
    {
        if (current.Replicas >= _deployment.Replicas)
        {
            current.Scale(_deployment.Replicas);
            return;
        }

        var headroom = _deployment.Replicas + _limits.MaxSurge - Saturating.Sum(_sets.Select(set => set.Replicas));
        if (headroom > 0) current.Scale(current.Replicas + Math.Min(headroom, _deployment.Replicas - current.Replicas));
    }

    private void ScaleDownOld(PlannedReplicaSet current)
    {
        if (Saturating.Sum(_old.Select(set => set.Replicas)) == 0) return;
        var availableMin = _deployment.Replicas - _limits.MaxUnavailable;
        var currentUnavailable = current.Replicas - current.Set.Status.AvailableReplicas;
        var removable = Saturating.Sum(_sets.Select(set => set.Replicas)) - availableMin - currentUnavailable;
        if (removable <= 0) return;

        // Remove unavailable replicas first, then available ones down to the minimum availability.
        foreach (var set in _old)
        {
            var idle = Math.Min(removable, set.Replicas - set.Set.Status.AvailableReplicas);
            if (idle <= 0) continue;
            set.Scale(set.Replicas - idle);
            removable -= idle;
        }

        var spare = Saturating.Sum(_sets.Select(set => set.Set.Status.AvailableReplicas)) - availableMin;
        foreach (var set in _old)
        {
            if (spare <= 0) break;
            var fewer = Math.Min(set.Replicas, spare);
            set.Scale(set.Replicas - fewer);
            spare -= fewer;
        }
    }

    // Also runs while paused: a paused Deployment follows changes to replicas but not to the template.
    private void ScaleProportionally()
    {
        var active = _sets.Where(set => set.Replicas > 0).ToList();
        if (active.Count <= 1)
        {
            var only = active.FirstOrDefault() ?? _current ?? _old.LastOrDefault();
            only?.Scale(_deployment.Replicas);
        }
        else if (_current is not null && IsSaturated(_current))
        {
            foreach (var set in _old) set.Scale(0);
        }
        else if (!Spec.Strategy.IsRecreate)
        {
            ProportionalScaling.Scale(_deployment, _limits, active);
        }
    }

    private bool IsSaturated(PlannedReplicaSet current) =>
        current.Replicas == _deployment.Replicas
        && Revisions.Number(current.Set, Revisions.DesiredReplicas) == _deployment.Replicas
        && current.Set.Status.AvailableReplicas == _deployment.Replicas;

    private void Finish()
    {
        Write();
        var status = CalculateStatus();
        if (!IsRolledBack) FollowProgress(status);
        UpdateStatus(status);
    }

    private void FollowProgress(RolloutStatus status)
    {
        if (status.IsComplete) CleanUp();
        status.EvaluateProgress(_current?.Set);
        if (status.HasTimedOut) _rollback.Start();
        else if (status.IsComplete) _rollback.MarkCompleted();
        if (status.DeadlineIn is { } left) _plan.RequeueAfter(left);
    }

    private void CreateReplicaSet(int replicas)
    {
        var hash = Templates.HashOf(Spec.Template, _deployment.Status.CollisionCount ?? 0);
        var name = $"{_deployment.Metadata.Name}-{hash}";
        if (_world.Get<ReplicaSet>(_deployment.Metadata.Namespace, name) is not null)
        {
            // A set of ours with this template would be the current one, so this is a hash collision. Try the next
            // name.
            _plan.SetStatus(
                _deployment,
                _deployment with
                {
                    Status = _deployment.Status with { CollisionCount = (_deployment.Status.CollisionCount ?? 0) + 1 },
                });
            return;
        }

        if (!_world.MayCreate)
        {
            _failure = ("FailedCreate", _world.CreateError ?? "");
            UpdateStatus(CalculateStatus());
            return;
        }

        var status = CalculateStatus();
        var revision = NextRevision;
        var created = Plan.EventOnCreate(
            _deployment, "Normal", "ScalingReplicaSet", $"Scaled up replica set {name} from 0 to {replicas}");
        _plan.Create(ReplicaSet.Resource, ReplicaSetBuilder.Build(_deployment, hash, replicas, revision, MaxReplicas),
            replicas > 0
            ? created : null);
        SetDeploymentRevision(revision);
        if (HasDeadline) status.Set(Progressing, "True", "NewReplicaSetCreated", $"Created new replica set \"{name}\"");
        UpdateStatus(status);
    }

    private int MaxReplicas => _deployment.Replicas > 0 ? _deployment.Replicas + _limits.MaxSurge : 0;

    private long NextRevision => _old.Select(set => Revisions.Of(set.Set)).DefaultIfEmpty().Max() + 1;

    // A set whose template becomes current again gets a new revision and records its old ones in the history
    // annotation.
    private void SyncRevision(PlannedReplicaSet current)
    {
        foreach (var (key, value) in Revisions.Inherited(_deployment)) current.Annotate(key, value);
        var revision = Revisions.Of(current.Set);
        if (revision < NextRevision)
        {
            if (revision > 0)
            {
                var history = current.Set.Metadata.Annotations?.GetValueOrDefault(Revisions.History);
                current.Annotate(Revisions.History, string.IsNullOrEmpty(history)
                    ? Revisions.Format(revision)
                    : $"{history},{Revisions.Format(revision)}");
            }

            revision = NextRevision;
            current.Annotate(Revisions.Revision, Revisions.Format(revision));
        }

        current.SetMinReady(Spec.MinReadySeconds);
        SetDeploymentRevision(revision);
    }

    private void SetDeploymentRevision(long revision)
    {
        if (Revisions.Of(_deployment) == revision) return;
        var patch = AnnotationPatch.Of(Revisions.Revision, Revisions.Format(revision));
        _plan.Independently("record revision", () => _plan.Patch(_deployment, patch));
    }

    // One group, because a set may shrink only if another has grown, and the reverse.
    private void Write()
    {
        if (_plan.TryAssume(_world, ScalingGroup, WriteSets)) return;
        _failure = ("FailedUpdate", _world.RejectionOf(ScalingGroup)!);
        foreach (var set in _sets) set.Scale(set.Set.Replicas);
    }

    private void WriteSets()
    {
        foreach (var set in _sets)
        {
            if (set.Replicas > 0 || set.IsScaled)
            {
                set.Annotate(Revisions.DesiredReplicas, Revisions.Format(_deployment.Replicas));
                set.Annotate(Revisions.MaxReplicas, Revisions.Format(MaxReplicas));
            }

            set.WriteTo(_plan, _deployment);
        }
    }

    private void CleanUp()
    {
        if (_failure is not null || IsRolledBack) return;
        var limit = Spec.RevisionHistoryLimit ?? 10;
        var kept = _old.Where(set => !set.Set.Metadata.IsBeingDeleted).OrderBy(set => Revisions.Of(set.Set))
            .ThenBy(set => set.Name, StringComparer.Ordinal).ToList();
        var discarded = Revisions.Number(_deployment, Revisions.Discarded);
        foreach (var set in kept.Where((one, age) => age < kept.Count - limit || Revisions.Of(one.Set) == discarded))
        {
            var status = set.Set.Status;
            if (status.Replicas == 0 && set.Set.Replicas == 0 && !set.IsScaled
                && set.Set.Metadata.Generation <= status.ObservedGeneration)
            {
                _plan.DeleteIndependently(set.Set);
            }
        }
    }

    private RolloutStatus CalculateStatus()
    {
        var status = new RolloutStatus(_deployment, _limits, _latest, _sets, _world.Now);
        if (IsRolledBack)
        {
            status.SetRolledBack(_rollback.Message);
        }
        else
        {
            status.EndRollback();
            UpdatePausedCondition(status);
            if (IsNewRollout) status.RestartDeadline();
        }

        if (_failure is var (reason, message)) status.Set("ReplicaFailure", "True", reason, message);
        else if (_current is not null) status.PropagateReplicaFailure([_current]);
        else status.PropagateReplicaFailure(Spec.Paused == true ? _old : []);
        if (_current is not null && HasDeadline && _deployment.Status.Conditions.Find(Progressing) is null
            && Spec.Paused != true)
        {
            status.Set(Progressing, "True", "FoundNewReplicaSet", $"Found new replica set \"{_current.Name}\"");
        }

        return status;
    }

    // The progress deadline must not expire while the Deployment is paused.
    private void UpdatePausedCondition(RolloutStatus status)
    {
        if (!HasDeadline) return;
        var isMarkedPaused = _deployment.Status.Conditions.Find(Progressing)?.Reason == "DeploymentPaused";
        if (Spec.Paused == true && !isMarkedPaused)
        {
            status.Set(Progressing, "Unknown", "DeploymentPaused", "Deployment is paused");
        }
        else if (Spec.Paused != true && isMarkedPaused)
        {
            status.Set(Progressing, "Unknown", "DeploymentResumed", "Deployment is resumed");
        }
    }

    private void UpdateStatus(RolloutStatus status) =>
        _plan.SetStatus(_deployment, _deployment with { Status = status.Result });
}
