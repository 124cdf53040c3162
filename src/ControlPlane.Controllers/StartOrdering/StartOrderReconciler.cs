using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.StartOrdering;

/// <summary>
/// Removes a pod's <see cref="StartOrder.Gate"/> once the Jobs that it replaces are gone and its dependencies are met.
/// Until then, the pod's <c>PodScheduled</c> condition names what it waits for.
/// </summary>
public sealed class StartOrderReconciler : IReconciler<Pod>
{
    /// <summary>
    /// The annotation of a ReplicaSet or DaemonSet with the dependencies that were met for one of its pods. Its later
    /// pods are replacements, which a dependency must not block if it was deleted or still has a replica.
    /// </summary>
    private const string Met = "controlplane.dev/depends-on-met";

    // Poll, because few pods have the gate, and a mapping would run for every change of every pod and workload.
    private static readonly TimeSpan PollIntervalMin = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan PollIntervalMax = TimeSpan.FromSeconds(5);

    public static string Name => "start-order-controller";

    // A dependency that was applied before the pod's own workload must be seen in its new version.
    public static Interest Interest => Interest.For<Pod>(IsGated)
        .Watches<Deployment>(waitForCache: true).Watches<DaemonSet>(waitForCache: true)
        .Watches<Job>(waitForCache: true).Watches<ReplicaSet>(waitForCache: true);

    public Plan Reconcile(Pod resource, World world)
    {
        var plan = new Plan();
        if (!resource.IsAlive || !IsGated(resource)) return plan;
        var place = resource.Metadata.Namespace;
        var owner = resource.Metadata.ControllerRef;
        var wanted = resource.Metadata.Annotations?.GetValueOrDefault(StartOrder.DependsOn) ?? "";
        var set = owner?.Kind == "ReplicaSet" ? world.Get<ReplicaSet>(place, owner.Name) : null;
        var daemons = owner?.Kind == "DaemonSet" ? world.Get<DaemonSet>(place, owner.Name) : null;
        var job = owner?.Kind == "Job" ? world.Get<Job>(place, owner.Name) : null;
        var workload = set?.Metadata ?? daemons?.Metadata ?? job?.Metadata;
        if (owner is { Kind: "ReplicaSet" or "DaemonSet" or "Job" } && workload is null)
        {
            return Wait(resource, $"its {owner.Kind} {owner.Name}", world, plan);
        }

        // Only the workload's template may cause a write to another object. The right to create a pod, which a
        // framework has, must not suffice to delete a Job.
        var template = (set?.Spec.Template ?? daemons?.Spec.Template ?? job?.Spec.Template)?.Metadata.Annotations;
        var series = template?.GetValueOrDefault(StartOrder.ReplacesJob);
        var isReplacement = workload?.Annotations?.GetValueOrDefault(Met) == wanted;
        var obstacle = series is null ? null : DeleteReplacedJobs(series, workload!, world, plan);
        obstacle ??= (StartOrder.Parse(wanted) ?? [])
            .Select(dependency => ObstacleOf(dependency, place, isReplacement, world))
            .FirstOrDefault(found => found is not null);
        if (obstacle is not null) return Wait(resource, obstacle, world, plan);

        if (!isReplacement && template?.GetValueOrDefault(StartOrder.DependsOn) == wanted)
        {
            JsonObject record = new()
            {
                ["metadata"] = new JsonObject { ["annotations"] = new JsonObject { [Met] = wanted } },
            };
            plan.Independently(Met, () =>
            {
                if (set is not null) plan.Patch(set, record, unconditional: true);
                else if (daemons is not null) plan.Patch(daemons, record, unconditional: true);
            });
        }

        JsonNode[] others = [.. resource.Spec.SchedulingGates.Where(gate => gate.Name != StartOrder.Gate)
            .Select(gate => new JsonObject { ["name"] = gate.Name })];
        return plan.Patch(resource, new()
        {
            ["spec"] = new JsonObject { ["schedulingGates"] = others.Length > 0 ? new JsonArray(others) : null },
        });
    }

    private static bool IsGated(Pod pod) => pod.Spec.SchedulingGates.Any(gate => gate.Name == StartOrder.Gate);

    private static Plan Wait(Pod pod, string obstacle, World world, Plan plan)
    {
        if (pod.Status.Conditions.Find("PodScheduled") is { } gated)
        {
            var conditions = pod.Status.Conditions.Replace(gated, gated with { Message = $"It waits for {obstacle}." });
            plan.SetStatus(pod, pod with { Status = pod.Status with { Conditions = conditions } });
        }

        var ageTicks = (world.Now - pod.Metadata.CreationTimestamp).Ticks;
        return plan.RequeueAfter(new(Math.Clamp(ageTicks / 20, PollIntervalMin.Ticks, PollIntervalMax.Ticks)));
    }

    // Returns null if none is left.
    private static string? DeleteReplacedJobs(string series, ObjectMeta workload, World world, Plan plan)
    {
        var replaced = world.All<Job>(workload.Namespace).Where(job => job.Metadata.ControllerRef is null
            && job.Metadata.CreationTimestamp < workload.CreationTimestamp && IsInSeries(job)).ToList();
        foreach (var job in replaced.Where(job => !job.Metadata.IsBeingDeleted))
        {
            plan.Independently($"delete {job.Metadata.Uid}", () => plan.Delete(job, DeletePropagation.Foreground));
        }

        return replaced is [var first, ..] ? $"the deletion of job/{first.Metadata.Name}, which it replaces" : null;

        // Earlier releases imported a Job under the name of its series, with only this label.
        bool IsInSeries(Job job) => job.Spec.Template.Metadata is var template
            && (template.Annotations?.GetValueOrDefault(StartOrder.ReplacesJob) == series
                || (job.Metadata.Name == series
                    && template.Labels?.GetValueOrDefault("app.kubernetes.io/name") == series));
    }

    // Returns null if the dependency is met.
    private static string? ObstacleOf(
        (string Kind, string Name, string State) dependency, string? place, bool isReplacement, World world)
    {
        var (kind, name, state) = dependency;
        var problem = kind switch
        {
            "job" when world.Get<Job>(place, name) is { Metadata.IsBeingDeleted: false } job => OfJob(job),
            "deployment" when world.Get<Deployment>(place, name) is { Status: var status } deployment => OfPods(
                DeploymentRollout.Of(deployment) is { IsObserved: true } rollout
                    && (isReplacement || rollout.HasReplacedAll),
                deployment.Replicas, status.ReadyReplicas,
                world.OwnedBy<ReplicaSet>(deployment).Where(set => set.Replicas > 0).SelectMany(world.OwnedBy<Pod>)),
            "daemonset" when world.Get<DaemonSet>(place, name) is { Status: var status } daemons => OfPods(
                status.ObservedGeneration >= daemons.Metadata.Generation
                    && (isReplacement || status.UpdatedNumberScheduled == status.DesiredNumberScheduled),
                status.DesiredNumberScheduled, status.NumberReady, world.OwnedBy<Pod>(daemons)),
            _ => isReplacement ? null : "does not exist; apply it",
        };
        return problem is null ? null : $"{kind}/{name}, which {problem}";

        string? OfJob(Job job)
        {
            if (job.IsComplete) return null;
            if (job.IsFailed) return state == "Started" ? null : "failed; fix it, or delete it and apply it again";
            if (state == "Complete") return "has not completed";
            return OfPods(isUpdated: true, wanted: 1, job.Status.Ready ?? 0, world.OwnedBy<Pod>(job));
        }

        string? OfPods(bool isUpdated, int wanted, int ready, IEnumerable<Pod> pods)
        {
            var count = state == "Ready" ? ready
                : pods.Count(pod => pod is { Metadata.IsBeingDeleted: false, Status.Phase: PodPhase.Running });
            if (!isUpdated) return "is being updated";
            var needed = isReplacement ? Math.Min(1, wanted) : wanted;
            if (count >= needed) return null;
            return state == "Ready" ? "is not ready" : "has not started";
        }
    }
}
