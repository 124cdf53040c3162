using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workflows;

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
        var wanted = document.Number("spec", "replicas") ?? 1;
        return applied.Resource.QualifiedName switch
        {
            "deployments.apps" => OfDeployment(applied.ToDocument(), document, current.As<Deployment>()),
            "statefulsets.apps" => OfReplicas(document, wanted, "readyReplicas", "updatedReplicas"),
            "daemonsets.apps" => OfReplicas(
                document, CountOf(document, "desiredNumberScheduled"), "numberAvailable", "updatedNumberScheduled"),
            "replicasets.apps" or "replicationcontrollers" => OfReplicas(document, wanted, "readyReplicas", "replicas"),
            "jobs.batch" => OfJob(document),
            "databaseservers.controlplane.dev" => OfDatabase(applied.ToDocument(), document),
            "queues.controlplane.dev" => OfCondition(document, "Ready"),
            "pods" => OfPod(document),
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
        var progress = ConditionOf(document, "Progressing");
        if (progress.Text("reason") == "ProgressDeadlineExceeded") return Failed("has exceeded its progress deadline");
        if (rollout.OldCount > 0) return Progressing($"has not replaced {rollout.OldCount} of its old pods");
        return rollout.IsDone ? Ready
            : Progressing($"has {deployment.Status.AvailableReplicas} of {deployment.Replicas} pods ready");
    }

    private static ObjectReadiness OfDatabase(JsonObject applied, JsonObject document)
    {
        if (!IsObserved(document)) return Unseen;
        var status = document.Object("status");
        var last = status.Object("lastOperation");
        var isOwnRequest = last.Text("request", "token") == applied.TextOrNull("spec", "request", "token");
        if (isOwnRequest && last.Text("request", "action") != DatabaseAction.Apply
            && last.TextOrNull("failure") is { } failure)
        {
            return Failed($"has failed its request: {failure.Split('\n')[0]}");
        }

        // A new database may wait for something that the same apply creates.
        var settings = ConditionOf(document, DatabaseCondition.Applied);
        var isRetried = status.At("retryTime") is not null || status.At("operation") is not null;
        var isStarting = status.At("version") is null && isRetried;
        if (settings.Text("reason") == DatabaseCondition.Failed && !isStarting)
        {
            return Failed($"has not applied its settings{CauseOf(settings).Split('\n')[0]}");
        }

        return OfCondition(document, DatabaseCondition.Ready) ?? Unseen;
    }

    private static ObjectReadiness OfReplicas(JsonObject document, long wanted, string readyField, string updatedField)
    {
        if (!IsObserved(document)) return Unseen;
        var ready = CountOf(document, readyField);
        if (ready < wanted) return Progressing($"has {ready} of {wanted} pods ready");

        var strategy = document.Object("spec", "updateStrategy");
        if (strategy.Text("type") == "OnDelete") return Ready;
        var toUpdate = wanted - (strategy.Number("rollingUpdate", "partition") ?? 0);
        var updated = CountOf(document, updatedField);
        return updated < toUpdate ? Progressing($"has {updated} of {toUpdate} pods updated") : Ready;
    }

    private static ObjectReadiness OfJob(JsonObject document)
    {
        if (ConditionOf(document, "Complete").Text("status") == "True") return Complete;
        var failure = ConditionOf(document, "Failed");
        if (failure.Text("status") == "True") return Failed($"has failed{CauseOf(failure)}");
        if (document.Flag("spec", "suspend") == true) return new(ReadinessState.Ready, "is suspended");
        var completions = document.Number("spec", "completions") ?? 1;
        return Progressing($"has {CountOf(document, "succeeded")} of {completions} completions");
    }

    private static ObjectReadiness OfPod(JsonObject document) => document.Text("status", "phase") switch
    {
        PodPhase.Succeeded => Complete,
        PodPhase.Failed => Failed($"has failed{CauseOf(document.Object("status"))}"),
        _ when document.Text("spec", "restartPolicy") is "Never" or "OnFailure" => Progressing("has not finished"),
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

    private static string CauseOf(JsonObject? status) =>
        (status.TextOrNull("message") ?? status.Text("reason")) is { Length: > 0 } cause ? $": {cause}" : "";

    private static bool IsObserved(JsonObject document) =>
        CountOf(document, "observedGeneration") >= (document.Number("metadata", "generation") ?? 0);

    private static long CountOf(JsonObject document, string field) => document.Number("status", field) ?? 0;

    private static ObjectReadiness Progressing(string detail) => new(ReadinessState.Progressing, detail);

    private static ObjectReadiness Failed(string detail) => new(ReadinessState.Failed, detail);
}
