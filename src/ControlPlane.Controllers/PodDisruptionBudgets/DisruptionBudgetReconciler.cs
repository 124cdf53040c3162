using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.PodDisruptionBudgets;

/// <summary>
/// Counts the pods of each PodDisruptionBudget and computes the allowed disruptions. The API server decrements that
/// number for each eviction.
/// </summary>
public sealed class DisruptionBudgetReconciler : IReconciler<PodDisruptionBudget>
{
    // As in Kubernetes, an eviction is considered to have failed if the pod still exists after this time.
    private static readonly TimeSpan EvictionTimeout = TimeSpan.FromMinutes(2);

    public static string Name => "disruption-controller";

    public static Interest Interest => Interest.For<PodDisruptionBudget>()
        .Watches<Pod>((pod, world) => Covering(world, pod.Metadata.Namespace, pod.Metadata.Labels))
        .Watches<ReplicaSet>((set, world) => Covering(
            world, set.Metadata.Namespace, set.Spec.Template.Metadata.Labels))
        .Watches<Deployment>((deployment, world) =>
            Covering(world, deployment.Metadata.Namespace, deployment.Spec.Template.Metadata.Labels))
        .Watches<StatefulSet>((set, world) => Covering(
            world, set.Metadata.Namespace, set.Spec.Template.Metadata.Labels))
        .Watches<ReplicationController>((controller, world) => Covering(
            world, controller.Metadata.Namespace, controller.Spec.Template.Metadata.Labels));

    public Plan Reconcile(PodDisruptionBudget resource, World world) =>
        Reconcile(resource, world, PodsOf(resource, world), OwnerScales.None);

    internal static List<Pod> PodsOf(PodDisruptionBudget budget, World world) =>
        [.. world.All<Pod>(budget.Metadata.Namespace).Where(pod => budget.Covers(pod.Metadata.Labels))];

    /// <param name="pods">The result of <see cref="PodsOf"/>.</param>
    internal static Plan Reconcile(PodDisruptionBudget resource, World world, List<Pod> pods, OwnerScales scales)
    {
        var plan = new Plan();
        if (scales.Failure is { } failure) return AllowNothing(resource, failure, world.Now);
        if (pods.Count == 0) plan.Event(resource, "Normal", "NoPods", "No matching pods found");
        var (expected, desired) = ExpectedCounts(plan, resource, world, pods, scales);
        var disrupted = Unconfirmed(plan, resource, world.Now, pods);
        var healthy = pods.Count(
            pod => pod.IsReady && !pod.Metadata.IsBeingDeleted && !disrupted.ContainsKey(pod.Metadata.Name));
        var allowed = expected == 0 ? 0 : Math.Max(0, healthy - desired);
        return plan.SetStatus(resource, resource with
        {
            Status = resource.Status with
            {
                ObservedGeneration = resource.Metadata.Generation,
                DisruptedPods = disrupted,
                DisruptionsAllowed = allowed,
                CurrentHealthy = healthy,
                DesiredHealthy = desired,
                ExpectedPods = expected,
                Conditions = resource.Status.Conditions.Set(new()
                {
                    Type = "DisruptionAllowed",
                    Status = allowed > 0 ? "True" : "False",
                    Reason = allowed > 0 ? "SufficientPods" : "InsufficientPods",
                    Message = "",
                    ObservedGeneration = resource.Metadata.Generation,
                    LastTransitionTime = world.Now,
                }),
            },
        });
    }

    // The other fields keep their values, as in Kubernetes.
    private static Plan AllowNothing(PodDisruptionBudget budget, string failure, DateTimeOffset now) => new Plan()
        .Event(budget, "Warning", "CalculateExpectedPodCountFailed",
            $"Failed to calculate the number of expected pods: {failure}")
        .SetStatus(budget, budget with
        {
            Status = budget.Status with
            {
                DisruptionsAllowed = 0,
                Conditions = budget.Status.Conditions.Set(new()
                {
                    Type = "DisruptionAllowed",
                    Status = "False",
                    Reason = "SyncFailed",
                    Message = failure,
                    ObservedGeneration = budget.Status.ObservedGeneration,
                    LastTransitionTime = now,
                }),
            },
        });

    private static IEnumerable<ObjectName> Covering(
        World world, string? @namespace, IReadOnlyDictionary<string, string>? labels) =>
        world.All<PodDisruptionBudget>(@namespace)
            .Where(budget => budget.Covers(labels))
            .Select(budget => new ObjectName(budget.Metadata.Namespace, budget.Metadata.Name));

    // Returns the expected pod count and the number that must be healthy.
    private static (int Expected, int Desired) ExpectedCounts(
        Plan plan, PodDisruptionBudget budget, World world, List<Pod> pods, OwnerScales scales)
    {
        if (budget.Spec.MaxUnavailable is { } missing)
        {
            var expected = ExpectedScale(plan, budget, world, pods, scales);
            return (expected, Math.Max(0, expected - missing.CountOf(expected, roundsUp: true)));
        }

        if (budget.Spec.MinAvailable is not { } least) return (pods.Count, 0);
        if (least.Text is null) return (pods.Count, least.Number);
        var wanted = ExpectedScale(plan, budget, world, pods, scales);
        return (wanted, least.CountOf(wanted, roundsUp: true));
    }

    // The expected count comes from the owners' replica counts, not from the pods that exist.
    private static int ExpectedScale(
        Plan plan, PodDisruptionBudget budget, World world, List<Pod> pods, OwnerScales scales)
    {
        var owners = new Dictionary<string, int>(StringComparer.Ordinal);
        var hasOthers = false;
        foreach (var pod in pods)
        {
            if ((OwnerOf(world, pod) ?? scales.OwnerOf(pod)) is var (uid, replicas)) owners[uid] = replicas;
            else hasOthers = true;
        }

        if (hasOthers)
        {
            plan.Event(budget, "Warning", "UnmanagedPods",
                "pods whose controller has no scale subresource are not counted;"
                    + " to protect them, set minAvailable to a number");
        }

        return Saturating.Sum(owners.Values);
    }

    // Returns the controller that determines the replica count for this pod.
    private static (string Uid, int Replicas)? OwnerOf(World world, Pod pod)
    {
        if (Find<ReplicaSet>(world, pod) is { } set)
        {
            return Find<Deployment>(world, set) is { } deployment
                ? (deployment.Metadata.Uid, deployment.Replicas)
                : (set.Metadata.Uid, set.Replicas);
        }

        if (Find<StatefulSet>(world, pod) is { } stateful) return (stateful.Metadata.Uid, stateful.Spec.Replicas ?? 1);
        return Find<ReplicationController>(world, pod) is { } controller
            ? (controller.Metadata.Uid, controller.Spec.Replicas ?? 1)
            : null;
    }

    // Returns null if the owner is of another kind, was deleted or was recreated under the same name.
    private static T? Find<T>(World world, IResource owned) where T : class, IResource<T>
    {
        if (owned.Metadata.ControllerRef is not { } reference || reference.Kind != T.Resource.Kind.Kind) return null;
        var found = world.Get<T>(owned.Metadata.Namespace, reference.Name);
        return found?.Metadata.Uid == reference.Uid ? found : null;
    }

    // The pod cache may lag behind the evictions recorded in the budget. Treat those pods as disrupted until their
    // deletion is observed. Otherwise a stale sync would allow the same disruption twice.
    private static Dictionary<string, DateTimeOffset> Unconfirmed(
        Plan plan, PodDisruptionBudget budget, DateTimeOffset now, List<Pod> pods)
    {
        var unconfirmed = new Dictionary<string, DateTimeOffset>(StringComparer.Ordinal);
        foreach (var (name, evicted) in budget.Status.DisruptedPods ?? new Dictionary<string, DateTimeOffset>())
        {
            // A replacement may have the same name, as in a StatefulSet.
            if (pods.Find(pod => pod.Metadata.Name == name)?.Metadata is not { IsBeingDeleted: false } existing
                || existing.CreationTimestamp >= evicted) continue;
            var until = Saturating.Add(evicted, EvictionTimeout);
            if (until <= now)
            {
                plan.Event(
                    budget, "Warning", "NotDeleted",
                    $"pod {name} was evicted {EvictionTimeout.TotalMinutes} minutes ago but has not been deleted");
                continue;
            }

            unconfirmed[name] = evicted;
            plan.RequeueAfter(until - now);
        }

        return unconfirmed;
    }
}
