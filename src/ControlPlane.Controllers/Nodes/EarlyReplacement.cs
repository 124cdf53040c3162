using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Nodes;

/// <summary>Defines the taint of a silent node, and the pods that are replaced before eviction (ADR 140).</summary>
internal static class EarlyReplacement
{
    public const string TaintKey = "controlplane.dev/silent";

    /// <summary>The taint's values. Pods are replaced only for the first: after the second they still run.</summary>
    public const string Unresponsive = "unresponsive", Disconnected = "disconnected";

    private static readonly Taint Eviction = new(NodeTaints.Unreachable, null, NodeTaints.NoExecute, null);

    public static Taint TaintOf(string value) => new(TaintKey, value, "NoSchedule", null);

    /// <summary>Returns the taint's value, or null if the node lacks it.</summary>
    public static string? SilenceOf(Node? node) => node?.Spec.Taints.FirstOrDefault(one => one.Key == TaintKey)?.Value;

    /// <summary>Returns whether the pod no longer counts as one of its owner's replicas.</summary>
    public static bool IsPresumedLost(Pod pod, PodSpec template, World world) =>
        pod is { IsReady: false, IsBound: true }
        && SilenceOf(world.Get<Node>(null, pod.Spec.NodeName!)) == Unresponsive && Applies(pod, template);

    public static bool Applies(Pod pod, World world)
    {
        var template = pod.Metadata.ControllerRef switch
        {
            { Kind: "ReplicaSet", Name: var name } => world.Get<ReplicaSet>(pod.Metadata.Namespace, name)?.Spec,
            { Kind: "ReplicationController", Name: var name } =>
                world.Get<ReplicationController>(pod.Metadata.Namespace, name)?.Spec.ToReplicaSet(),
            _ => null,
        };
        return template is not null && Applies(pod, template.Template.Spec);
    }

    /// <summary>
    /// Returns whether only its node's silence makes a pod unready, and the grace period has not ended. An agent gives
    /// a reason when it reports a pod as not ready.
    /// </summary>
    public static bool MayStillServe(Pod pod, Node? node) => node is { IsReady: true }
        && SilenceOf(node) == Unresponsive && !pod.Metadata.IsBeingDeleted
        && pod.Status.Conditions.Find("Ready") is { Status: "False", Reason: null or "" };

    /// <summary>Returns the pods on an unresponsive node.</summary>
    public static IEnumerable<Pod> PodsOn(Node node, World world) =>
        SilenceOf(node) == Unresponsive ? world.PodsOnNode(node.Metadata.Name) : [];

    /// <summary>Returns the owners of the pods on an unresponsive node.</summary>
    public static IEnumerable<ObjectName> OwnersOn<T>(Node node, World world) where T : class, IResource<T> =>
        from pod in PodsOn(node, world)
        where pod.Metadata.ControllerRef?.Kind == T.Resource.Kind.Kind
        select new ObjectName(pod.Metadata.Namespace, pod.Metadata.ControllerRef!.Name);

    // Admission adds one limited toleration, so any other is the user's. A replacement that is pinned or tolerates the
    // taint could land on the same node, and would be replaced without end.
    private static bool Applies(Pod pod, PodSpec template) => string.IsNullOrEmpty(template.NodeName)
        && !template.Tolerations.Any(one => one.Tolerates(Eviction))
        && pod.Spec.Tolerations.Where(one => one.Tolerates(Eviction)).ToList() is [] or [{ TolerationSeconds: >= 0 }]
        && !pod.Spec.Tolerations.Any(one => one.Tolerates(TaintOf(Unresponsive)))
        && Singletons.IsStateless(KindJson.ToDocument(pod));
}
