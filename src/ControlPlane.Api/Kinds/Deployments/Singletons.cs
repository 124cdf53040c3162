using System.ComponentModel;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Api.Kinds.Deployments;

/// <summary>Defines which pods must not run beside their replacement (ADR 102).</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class Singletons
{
    /// <summary>
    /// <c>"true"</c> on a pod whose Deployment has an exclusive strategy, for agents, which cannot read Deployments.
    /// </summary>
    public const string Annotation = "controlplane.dev/singleton";

    /// <summary>Returns whether a strategy stops a single replica before it starts the next.</summary>
    public static bool IsExclusive(DeploymentStrategy strategy) =>
        strategy.IsRecreate || strategy.RollingUpdate?.MaxSurge?.CountOf(1, roundsUp: true) == 0;

    /// <summary>Returns true unless the pod's owner declares it one of several interchangeable pods.</summary>
    /// <param name="deployment">The pod's Deployment, if known. Otherwise <see cref="Annotation"/> decides.</param>
    public static bool MustNotRunTwice(Pod pod, Deployment? deployment = null) => deployment is not null
        ? IsExclusive(deployment.Spec.Strategy)
        : MustNotRunTwice(pod.Metadata.ControllerRef?.Kind, pod.Metadata.Annotations?.GetValueOrDefault(Annotation));

    /// <summary>The same for a pod's document, so that admission need not parse it.</summary>
    public static bool MustNotRunTwice(JsonObject pod) => MustNotRunTwice(
        pod.Items("metadata", "ownerReferences").FirstOrDefault(owner => owner.Flag("controller") == true).Text("kind"),
        pod.Text("metadata", "annotations", Annotation));

    /// <summary>Returns whether a pod may run twice, and has no volume that could hold lasting data.</summary>
    public static bool IsStateless(JsonObject pod) => !MustNotRunTwice(pod)
        && pod.Items("spec", "volumes").All(volume => volume.Any(source => source.Key
            is "emptyDir" or "configMap" or "secret" or "downwardAPI" or "projected" or "image"));

    private static bool MustNotRunTwice(string? controllerKind, string? annotation) =>
        annotation == "true" || controllerKind is not ("ReplicaSet" or "ReplicationController" or "DaemonSet");
}
