using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Deployments;

/// <summary>
/// Calculates a Deployment's status from its ReplicaSets, and its conditions from the changes since the last status.
/// </summary>
internal sealed class RolloutStatus
{
    private const string Progressing = "Progressing";

    private readonly Deployment _deployment;
    private readonly DateTimeOffset _now;
    private readonly DeploymentStatus _counted;
    private ImmutableArray<Condition> _conditions;

    /// <param name="current">The set with the current template, or null.</param>
    /// <param name="sets">All sets, with their planned sizes.</param>
    public RolloutStatus(Deployment deployment, RolloutLimits limits, PlannedReplicaSet? current,
        IReadOnlyCollection<PlannedReplicaSet> sets, DateTimeOffset now)
    {
        _deployment = deployment;
        _now = now;
        _conditions = deployment.Status.Conditions;
        var available = Saturating.Sum(sets.Select(set => set.Set.Status.AvailableReplicas));
        _counted = deployment.Status with
        {
            ObservedGeneration = deployment.Metadata.Generation,
            Replicas = Saturating.Sum(sets.Select(set => set.Set.Status.Replicas)),
            UpdatedReplicas = current?.Set.Status.Replicas ?? 0,
            ReadyReplicas = Saturating.Sum(sets.Select(set => set.Set.Status.ReadyReplicas)),
            AvailableReplicas = available,
            UnavailableReplicas = Math.Max(0, Saturating.Sum(sets.Select(set => set.Replicas)) - available),
        };
        if (available >= deployment.Replicas - limits.MaxUnavailable)
        {
            Set("Available", "True", "MinimumReplicasAvailable", "Deployment has minimum availability.");
        }
        else Set("Available", "False", "MinimumReplicasUnavailable", "Deployment does not have minimum availability.");
    }

    /// <summary>Whether all desired replicas are updated and available, and no old replicas remain.</summary>
    public bool IsComplete =>
        _counted.UpdatedReplicas == _deployment.Replicas && _counted.Replicas == _deployment.Replicas
            && _counted.AvailableReplicas == _deployment.Replicas;

    /// <summary>Whether the rollout has exceeded its progress deadline.</summary>
    public bool HasTimedOut { get; private set; }

    /// <summary>The time until the progress deadline, or null if none is pending.</summary>
    public TimeSpan? DeadlineIn { get; private set; }

    /// <summary>The resulting status. Read it once, after all conditions have been set.</summary>
    public DeploymentStatus Result => _counted with { Conditions = _conditions };

    /// <summary>
    /// Sets a condition. If its status and reason are unchanged, it is left as is, including its timestamps.
    /// </summary>
    public void Set(string type, string status, string reason, string message)
    {
        var known = _conditions.Find(type);
        if (known is not null && known.Status == status && known.Reason == reason) return;
        var transitionTime = known is null || known.Status != status ? _now : known.LastTransitionTime;
        var others = known is null ? _conditions : _conditions.Remove(known);
        _conditions = others.Add(
            new()
            {
                Type = type,
                Status = status,
                LastUpdateTime = _now,
                LastTransitionTime = transitionTime,
                Reason = reason,
                Message = message,
            });
    }

    /// <summary>Reports a failed rollout for as long as the last good revision runs in its place.</summary>
    public void SetRolledBack(string message)
    {
        Set(Progressing, "False", "ProgressDeadlineExceeded", message);
        Set(Revisions.RolledBack, "True", "ProgressDeadlineExceeded", message);
    }

    /// <summary>Gives the rollout that follows a rollback its own deadline. Does nothing otherwise.</summary>
    public void EndRollback()
    {
        if (_conditions.Find(Revisions.RolledBack) is not { } rollback) return;
        _conditions = _conditions.Remove(rollback);
        SetProgressing();
    }

    /// <summary>Gives an unfinished rollout a new deadline, also if it has exceeded the previous one.</summary>
    public void RestartDeadline()
    {
        if (_conditions.Find(Progressing) is not { Reason: not "NewReplicaSetAvailable", Status: not "Unknown" } known)
        {
            return;
        }

        if (known.IsTrue) _conditions = _conditions.Replace(known, known with { LastUpdateTime = _now });
        else SetProgressing();
    }

    /// <summary>Updates the Progressing condition, unless the Deployment has no progress deadline.</summary>
    /// <param name="current">The set with the current template, or null.</param>
    public void EvaluateProgress(ReplicaSet? current)
    {
        if (_deployment.Spec.ProgressDeadlineSeconds is not { } seconds || seconds == int.MaxValue) return;
        var known = _conditions.Find(Progressing);
        var subject = current is null
            ? $"Deployment \"{_deployment.Metadata.Name}\""
            : $"ReplicaSet \"{current.Metadata.Name}\"";
        var wasComplete = known?.Reason == "NewReplicaSetAvailable";
        // A completed rollout stays complete, even if pods fail later. Old pods mean that another one has begun, whose
        // first status may have been lost in a conflict or with the leader.
        if (wasComplete && _counted.Replicas == _counted.UpdatedReplicas) return;
        if (IsComplete)
        {
            Set(Progressing, "True", "NewReplicaSetAvailable", $"{subject} has successfully progressed.");
        }
        else if (HasProgressed || (wasComplete && !_deployment.Spec.Strategy.IsRecreate))
        {
            if (known is not null) _conditions = _conditions.Remove(known);
            Set(Progressing, "True", "ReplicaSetUpdated", $"{subject} is progressing.");
            if (known is { IsTrue: true })
            {
                _conditions = _conditions.SetItem(
                    _conditions.Length - 1, _conditions[^1] with { LastTransitionTime = known.LastTransitionTime });
            }

            DeadlineIn = Saturating.Seconds(seconds);
        }
        else if (known is not null)
        {
            CheckDeadline(known, Saturating.Seconds(seconds), subject);
        }
    }

    /// <summary>Copies the ReplicaFailure condition from the given sets.</summary>
    public void PropagateReplicaFailure(IEnumerable<PlannedReplicaSet> sets)
    {
        var failure = sets.Select(set => set.Set.Status.Conditions.Find("ReplicaFailure"))
            .FirstOrDefault(condition => condition is { IsTrue: true });
        if (failure is not null) Set("ReplicaFailure", "True", failure.Reason ?? "", failure.Message ?? "");
        else _conditions = _conditions.RemoveAll(condition => condition.Type == "ReplicaFailure");
    }

    private void SetProgressing() =>
        Set(Progressing, "True", "ReplicaSetUpdated", $"Deployment \"{_deployment.Metadata.Name}\" is progressing.");

    private bool HasProgressed
    {
        get
        {
            var before = _deployment.Status;
            return _counted.UpdatedReplicas > before.UpdatedReplicas
                || _counted.Replicas - _counted.UpdatedReplicas < before.Replicas - before.UpdatedReplicas
                || _counted.ReadyReplicas > before.ReadyReplicas
                || _counted.AvailableReplicas > before.AvailableReplicas;
        }
    }

    private void CheckDeadline(Condition known, TimeSpan deadline, string subject)
    {
        // With Recreate, the time that the old pods take to stop does not count.
        if (known.Reason == "NewReplicaSetAvailable") return;
        if (known.Reason != "ProgressDeadlineExceeded")
        {
            var left = Saturating.Add(known.LastUpdateTime ?? _now, deadline) - _now;
            if (left > TimeSpan.Zero)
            {
                DeadlineIn = left;
                return;
            }
        }

        HasTimedOut = true;
        Set(Progressing, "False", "ProgressDeadlineExceeded", $"{subject} has timed out progressing.");
    }
}
