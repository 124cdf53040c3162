using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Views;

namespace ControlPlane.Applying;

internal enum ReadinessState
{
    Ready,
    Progressing,

    /// <summary>It will not become ready without a change.</summary>
    Failed,

    /// <summary>Its status does not show it, so it is ready unless the cluster reports a problem.</summary>
    Undetermined,

    /// <summary>A custom object without a status. Its controller may never write one.</summary>
    Unreported,
}

/// <summary>Whether an applied object has taken effect, by the rules of <c>kubectl rollout status</c>.</summary>
/// <param name="Detail">Worded to follow the object's name.</param>
internal sealed record ObjectReadiness(ReadinessState State, string Detail)
{
    private static readonly ObjectReadiness Ready = new(ReadinessState.Ready, "is ready");
    private static readonly ObjectReadiness Complete = new(ReadinessState.Ready, "is complete");
    private static readonly ObjectReadiness Undetermined = new(ReadinessState.Undetermined, "has no known problem");
    private static readonly ObjectReadiness Unseen = Progressing("waits for its controller");

    /// <summary>Whether its pods run, so that they can still crash.</summary>
    public bool IsServing => this == Ready;

    /// <summary>Returns whether an object's pods are ready as soon as they run, which proves little.</summary>
    public static bool LacksProbe(ResourceObject item)
    {
        var spec = item.ToDocument().Object("spec");
        var pod = item.Resource == Pod.Resource ? spec : spec.Object("template", "spec");
        return pod.Items("containers").Any(one => one["readinessProbe"] is null && one["startupProbe"] is null);
    }

    /// <summary>Returns null for a kind that takes effect when it is stored.</summary>
    /// <param name="applied">The result of the write.</param>
    /// <param name="current">Its latest version, or null if it has been deleted.</param>
    public static ObjectReadiness? Of(ResourceObject applied, ResourceObject? current)
    {
        if (current is null || current.Uid != applied.Uid) return Failed("was deleted");
        var document = current.ToDocument();
        return applied.Resource.QualifiedName switch
        {
            "deployments.apps" => OfDeployment(applied.ToDocument(), document, current.As<Deployment>()),
            "statefulsets.apps" => OfStatefulSet(current.As<StatefulSet>()),
            "daemonsets.apps" => OfDaemonSet(current.As<DaemonSet>()),
            "replicasets.apps" or "replicationcontrollers" => OfReplicaSet(document),
            "jobs.batch" => OfJob(current.As<Job>()),
            "apps.controlplane.dev" => OfApp(current.As<App>()),
            "databaseservers.controlplane.dev" =>
                OfDatabase(applied.As<DatabaseServer>(), current.As<DatabaseServer>()),
            "queues.controlplane.dev" => OfCondition(document, "Ready"),
            "pods" => OfPod(current.As<Pod>(), document),
            "workflowruns.controlplane.dev" or "volumebackups.controlplane.dev" or "volumerestores.controlplane.dev"
                or "volumemoves.controlplane.dev" => OfRun(document),
            "customresourcedefinitions.apiextensions.k8s.io" => OfCondition(document, "Established") ?? Unseen,
            "apiservices.apiregistration.k8s.io" => OfCondition(document, "Available") ?? Unseen,
            "persistentvolumeclaims" when document.Text("status", "phase") == ClaimPhase.Bound => Ready,
            "persistentvolumeclaims" or "services" or "ingresses.networking.k8s.io" => Undetermined,
            _ => ResourceFacts.Has(applied.Resource.Kind) ? null : OfCustom(CustomReadiness.Of(document)),
        };
    }

    private static ObjectReadiness OfDeployment(JsonObject applied, JsonObject document, Deployment deployment)
    {
        // After an automatic rollback it is ready, but not with what was applied.
        if (!JsonNode.DeepEquals(applied.At("spec", "template"), document.At("spec", "template")))
        {
            return Failed("was rolled back, or changed by someone else");
        }

        var rollout = DeploymentRollout.Of(deployment);
        if (!rollout.IsObserved) return Unseen;
        if (deployment.Spec.Paused == true) return new(ReadinessState.Ready, "is paused");
        var progress = deployment.Status.Conditions.Find("Progressing");
        if (progress?.Reason == "ProgressDeadlineExceeded") return Failed("has exceeded its progress deadline");
        if (rollout.OldCount > 0) return Progressing($"has not replaced {rollout.OldCount} of its old pods");
        return rollout.IsDone ? Ready
            : Progressing($"has {deployment.Status.AvailableReplicas} of {deployment.Replicas} pods ready");
    }

    private static ObjectReadiness OfApp(App app)
    {
        var status = app.Status;
        if ((status.ObservedGeneration ?? 0) < app.Metadata.Generation) return Unseen;
        return status.Phase switch
        {
            AppPhase.Released => new(ReadinessState.Ready, $"is released as v{status.Release}"),
            AppPhase.Failed => Failed($"is not released: {status.Message}"),
            _ => Progressing($"is being released{CauseOf(status.Message, null)}"),
        };
    }

    private static ObjectReadiness OfDatabase(DatabaseServer applied, DatabaseServer server)
    {
        var status = server.Status;
        if ((status.ObservedGeneration ?? 0) < server.Metadata.Generation) return Unseen;
        if (status.LastOperation is { Failure: { } failure, Request: { Action: not DatabaseAction.Apply } request }
            && request.Token is not null && request.Token == applied.Spec.Request?.Token)
        {
            return Failed($"has failed its request: {failure.Split('\n')[0]}");
        }

        // A new database may wait for something that the same apply creates.
        var isRetried = status.RetryTime is not null || status.Operation is not null;
        var isStarting = status.Version is null && isRetried;
        var settings = status.Conditions.Find(DatabaseCondition.Applied);
        if (settings is { Reason: DatabaseCondition.Failed } && !isStarting)
        {
            return Failed($"has not applied its settings{CauseOf(settings).Split('\n')[0]}");
        }

        if (status.Conditions.Find(DatabaseCondition.Ready) is not { } ready) return Unseen;
        return ready.IsTrue ? Ready : Progressing($"is not ready{CauseOf(ready)}");
    }

    private static ObjectReadiness OfStatefulSet(StatefulSet set)
    {
        if (set.Status.ObservedGeneration < set.Metadata.Generation) return Unseen;
        var wanted = set.Spec.Replicas ?? 1;
        var strategy = set.Spec.UpdateStrategy;
        var toUpdate = strategy.Type == "OnDelete" ? 0 : wanted - (strategy.RollingUpdate?.Partition ?? 0);
        return OfCounts(set.Status.ReadyReplicas, wanted, set.Status.UpdatedReplicas, toUpdate);
    }

    private static ObjectReadiness OfDaemonSet(DaemonSet set)
    {
        if (set.Status.ObservedGeneration < set.Metadata.Generation) return Unseen;
        var wanted = set.Status.DesiredNumberScheduled;
        var toUpdate = set.Spec.UpdateStrategy.Type == "OnDelete" ? 0 : wanted;
        return OfCounts(set.Status.NumberAvailable, wanted, set.Status.UpdatedNumberScheduled, toUpdate);
    }

    // It reads the document, which has the same fields for a ReplicationController.
    private static ObjectReadiness OfReplicaSet(JsonObject document)
    {
        if (CountOf("observedGeneration") < document.Number("metadata", "generation")) return Unseen;
        var wanted = document.Number("spec", "replicas") ?? 1;
        return OfCounts(CountOf("readyReplicas"), wanted, CountOf("replicas"), wanted);

        long CountOf(string name) => document.Number("status", name) ?? 0;
    }

    private static ObjectReadiness OfCounts(long ready, long wanted, long updated, long toUpdate)
    {
        if (ready < wanted) return Progressing($"has {ready} of {wanted} pods ready");
        return updated < toUpdate ? Progressing($"has {updated} of {toUpdate} pods updated") : Ready;
    }

    private static ObjectReadiness OfJob(Job job)
    {
        if (job.IsComplete) return Complete;
        var failure = job.Status.Conditions.Find("Failed");
        if (failure is { IsTrue: true }) return Failed($"has failed{CauseOf(failure)}");
        if (job.Spec.Suspend == true) return new(ReadinessState.Ready, "is suspended");
        return Progressing($"has {job.Status.Succeeded} of {job.Spec.Completions ?? 1} completions");
    }

    private static ObjectReadiness OfPod(Pod pod, JsonObject document) => pod.Status.Phase switch
    {
        PodPhase.Succeeded => Complete,
        PodPhase.Failed => Failed($"has failed{CauseOf(pod.Status.Message, pod.Status.Reason)}"),
        _ when pod.Spec.RestartPolicy is "Never" or "OnFailure" => Progressing("has not finished"),
        _ => OfCondition(document, "Ready") ?? Progressing("has not started"),
    };

    // A copy of a volume has the same final phases.
    private static ObjectReadiness OfRun(JsonObject document) => document.Text("status", "phase") switch
    {
        WorkflowPhase.Succeeded => Complete,
        WorkflowPhase.Failed => Failed($"has failed{CauseOf(document.Object("status"))}"),
        _ => Progressing("has not finished"),
    };

    private static ObjectReadiness OfCustom(CustomReadiness readiness) => readiness.State switch
    {
        CustomState.Ready => Ready,
        CustomState.Unready => Progressing($"is not ready: {readiness.Cause}".TrimEnd(' ', ':')),
        CustomState.Failing => Progressing($"cannot be reconciled: {readiness.Cause}"),
        CustomState.Unobserved => Unseen,
        CustomState.Unreported => new(ReadinessState.Unreported, "has no status"),
        _ => Undetermined,
    };

    private static ObjectReadiness? OfCondition(JsonObject document, string type)
    {
        if (ConditionOf(document, type) is not { } condition) return null;
        return condition.Text("status") == "True" ? Ready : Progressing($"is not ready{CauseOf(condition)}");
    }

    private static JsonObject? ConditionOf(JsonObject document, string type) =>
        document.Items("status", "conditions").FirstOrDefault(condition => condition.Text("type") == type);

    private static string CauseOf(JsonObject? status) => CauseOf(status.TextOrNull("message"), status.Text("reason"));

    private static string CauseOf(Condition condition) => CauseOf(condition.Message, condition.Reason);

    private static string CauseOf(string? message, string? reason) =>
        (message ?? reason) is { Length: > 0 } cause ? $": {cause}" : "";

    private static ObjectReadiness Progressing(string detail) => new(ReadinessState.Progressing, detail);

    private static ObjectReadiness Failed(string detail) => new(ReadinessState.Failed, detail);
}
