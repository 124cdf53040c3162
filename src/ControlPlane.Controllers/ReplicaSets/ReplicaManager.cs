using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Controllers.Ownership;
using ControlPlane.Controllers.Pods;

namespace ControlPlane.Controllers.ReplicaSets;

/// <summary>Maintains the replica count of a ReplicaSet or ReplicationController.</summary>
internal sealed class ReplicaManager(Plan plan, World world)
{
    /// <summary>Plans the pods to create and to delete.</summary>
    /// <returns>The owner's new status.</returns>
    public ReplicaSetStatus Sync<TOwner>(TOwner owner, ReplicaSetSpec spec, ReplicaSetStatus status)
        where TOwner : class, IResource<TOwner>
    {
        var mayScale = ControllerRefs.TryClaim<TOwner, Pod>(
            plan, world, owner, spec.Selector, pod => !pod.IsFinished, out var pods);
        var active = pods
            .Where(pod => pod.IsAlive && !EarlyReplacement.IsPresumedLost(pod, spec.Template.Spec, world)).ToList();
        var failure = mayScale ? ManageReplicas(owner, spec, active) : null;
        return status with
        {
            Replicas = active.Count,
            FullyLabeledReplicas = active.Count(pod => HasLabels(pod, spec.Template.Metadata.Labels)),
            ReadyReplicas = active.Count(pod => pod.IsReady),
            AvailableReplicas = active.Count(pod => Readiness.IsAvailable(pod, spec.MinReadySeconds, world.Now, plan)),
            ObservedGeneration = owner.Metadata.Generation,
            Conditions = failure is null
                ? status.Conditions.RemoveAll(condition => condition.Type == "ReplicaFailure")
                : status.Conditions.Set(new()
                {
                    Type = "ReplicaFailure",
                    Status = "True",
                    Reason = failure.Reason,
                    Message = failure.Message,
                    LastTransitionTime = world.Now,
                }),
        };
    }

    // Returns the error that prevents pods from being created or deleted, or null.
    private Failure? ManageReplicas<TOwner>(TOwner owner, ReplicaSetSpec spec, List<Pod> active)
        where TOwner : class, IResource<TOwner>
    {
        var wanted = spec.Replicas ?? 1;
        var missing = wanted - active.Count + CountToReplace(spec, active, wanted);
        var surplus = FindAbandoned(spec, active);
        if (surplus.Count == 0 && missing < 0) surplus = [.. OrderForDeletion(spec, active).Take(-missing)];
        if (surplus.Count > 0)
        {
            foreach (var pod in surplus) plan.DeleteIndependently(pod);
            foreach (var pod in surplus) plan.RecordDeletion(owner, pod, $"Deleted pod: {pod.Metadata.Name}");
            var errors = surplus.Select(pod => world.RejectionOf(ChildDeletion.GroupOf(pod))).OfType<string>();
            return errors.FirstOrDefault() is { } error ? new("FailedDelete", error) : null;
        }

        if (missing == 0) return null;
        if (!world.MayCreate) return new("FailedCreate", world.CreateError ?? "");
        if (active.Count == 0 && CreationLimits.Explain(TOwner.Resource.Kind.Kind, wanted) is { } note)
        {
            plan.Event(owner, "Normal", "PodsHeldBack", note);
        }

        missing = CreationLimits.Allow(missing, active.Count(pod => !pod.IsBound));
        // The names of terminating pods are still in use.
        var names = PodNames.For(owner.Metadata.Name, owner.Metadata.Uid, null);
        var moving = MovingOf(active).Except(active.Select(ReplicaMove.ReplacedBy)).ToList();
        foreach (var (index, name) in names.FreeIn(world, owner, world.OwnedBy<Pod>(owner)).Take(missing).Index())
        {
            plan.Create(Pod.Resource, () => NewPod(name, moving.ElementAtOrDefault(index)),
                Plan.EventOnCreate(owner, "Normal", "SuccessfulCreate", $"Created pod: {name}"));
        }

        return null;

        JsonObject NewPod(string name, string? replacedUid)
        {
            var pod = spec.Template.ToPodDocument(owner.Metadata.Namespace!, name, OwnerReference.To(owner));
            if (replacedUid is null) return pod;
            pod.Metadata().ObjectOrNew("annotations")[ReplicaMove.ReplacesAnnotation] = replacedUid;
            return pod;
        }
    }

    // Returns the UIDs of the pods that the scheduler is moving.
    private IEnumerable<string> MovingOf(List<Pod> active) =>
        from pod in active
        where ReplicaMove.ConditionOf(pod) is not null && PostponedEviction.TimeLeft(pod, world.Now) is not null
        select pod.Metadata.Uid;

    // The replacement of a failed move goes first. It can be ready between two crashes, and would then outrank the
    // healthy pod, which shares its node.
    private IEnumerable<Pod> OrderForDeletion(ReplicaSetSpec spec, List<Pod> active)
    {
        var staying = active.Where(pod => pod.IsReady && ReplicaMove.ConditionOf(pod) is not null)
            .Select(pod => pod.Metadata.Uid).Except(MovingOf(active)).ToHashSet();
        return active.OrderByDescending(IsFailedReplacement).ThenBy(pod => pod, new PodRank(active, world));

        bool IsFailedReplacement(Pod pod) => ReplicaMove.ReplacedBy(pod) is { } uid && staying.Contains(uid)
            && !Readiness.IsAvailable(pod, spec.MinReadySeconds, world.Now, plan);
    }

    // A replacement may not preempt, so one that is pending after its move has ended must not stay as a replica.
    private List<Pod> FindAbandoned(ReplicaSetSpec spec, List<Pod> active)
    {
        var pending = active.FindAll(pod => !pod.IsBound && ReplicaMove.ReplacedBy(pod) is not null);
        if (pending.Count == 0) return pending;
        // A template that was copied from a moved pod has the annotation too.
        var copied = spec.Template.Metadata.Annotations?.GetValueOrDefault(ReplicaMove.ReplacesAnnotation);
        var valid = MovingOf(active).Append(copied).ToHashSet();
        return pending.FindAll(pod => !valid.Contains(ReplicaMove.ReplacedBy(pod)));
    }

    // Returns the number of pods awaiting eviction that must be kept until their replacements are available.
    private int CountToReplace(ReplicaSetSpec spec, List<Pod> active, int wanted)
    {
        var waiting = new List<Pod>();
        foreach (var pod in active)
        {
            if (PostponedEviction.TimeLeft(pod, world.Now) is not { } left) continue;
            waiting.Add(pod);
            plan.RequeueAfter(left);
        }

        if (waiting.Count == 0) return 0;
        var availableCount = active.Except(waiting)
            .Count(pod => Readiness.IsAvailable(pod, spec.MinReadySeconds, world.Now, plan));
        return availableCount >= wanted ? 0 : waiting.Count;
    }

    private static bool HasLabels(Pod pod, IReadOnlyDictionary<string, string>? wanted) =>
        wanted is null || wanted.All(label => pod.Metadata.Labels?.GetValueOrDefault(label.Key) == label.Value);

    private sealed record Failure(string Reason, string Message);
}
