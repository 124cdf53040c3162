using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Scaling;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>The scale target of an autoscaler.</summary>
/// <param name="Replicas">The current desired replica count.</param>
/// <param name="StatusReplicas">The number of replicas that exist.</param>
/// <param name="Selector">The selector of its pods in query syntax, or "" if it has none.</param>
internal sealed record ScaledObject(int Replicas, int StatusReplicas, string Selector)
{
    /// <summary>
    /// For a built-in kind: adds a replica change to a plan. The write fails if the object has changed since it was
    /// read.
    /// </summary>
    public Action<Plan, int>? Scale { get; private init; }

    /// <summary>For any other kind: the subresource, which the controller writes before it executes the plan.</summary>
    public ExtensionScale? Extension { get; private init; }

    public static ScaledObject Of(ExtensionScale scale) =>
        new(scale.Replicas, scale.StatusReplicas, scale.Selector) { Extension = scale };

    public static GroupVersionKind KindOf(ScaleTarget reference) =>
        GroupVersionKind.From(reference.ApiVersion ?? "", reference.Kind);

    /// <summary>Returns the selector in query syntax. Null selects everything.</summary>
    public static string QueryOf(LabelSelectorSpec? selector) => selector is null ? "" : LabelSelectorSpec.Spell(
        (JsonObject)JsonSerializer.SerializeToNode(selector, LabelSelectorSpec.TypeInfo)!);

    /// <summary>Finds a target of a built-in kind.</summary>
    /// <param name="problem">The reason why the target was not found, as Kubernetes words it.</param>
    public static ScaledObject? Find(World world, HorizontalPodAutoscaler autoscaler, out string problem)
    {
        var target = autoscaler.Spec.ScaleTargetRef;
        var @namespace = autoscaler.Metadata.Namespace;
        var name = target.Name;
        var kind = KindOf(target);
        problem = "";
        switch (kind.Group, kind.Kind)
        {
            case ("apps", "Deployment"):
                return Of(world.Get<Deployment>(@namespace, name), name,
                    one => new(one.Replicas, one.Status.Replicas, QueryOf(one.Spec.Selector)), ref problem);
            case ("apps", "ReplicaSet"):
                return Of(world.Get<ReplicaSet>(@namespace, name), name,
                    one => new(one.Replicas, one.Status.Replicas, QueryOf(one.Spec.Selector)), ref problem);
            case ("apps", "StatefulSet"):
                return Of(world.Get<StatefulSet>(@namespace, name), name,
                    one => new(one.Spec.Replicas ?? 1, one.Status.Replicas, QueryOf(one.Spec.Selector)), ref problem);
            case ("", "ReplicationController"):
                return Of(world.Get<ReplicationController>(@namespace, name), name,
                    one => new(one.Spec.Replicas ?? 1, one.Status.Replicas,
                        QueryOf(new LabelSelectorSpec { MatchLabels = one.Spec.Selector })), ref problem);
            default:
                problem = ExtensionScale.UnknownKind(kind).Message;
                return null;
        }
    }

    private static ScaledObject? Of<T>(T? found, string name, Func<T, ScaledObject> read, ref string problem)
        where T : class, IResource<T>
    {
        if (found is null)
        {
            problem = $"{T.Resource.QualifiedName} \"{name}\" not found";
            return null;
        }

        return read(found) with
        {
            Scale = (plan, wanted) => plan.Patch(found, new() { ["spec"] = new JsonObject { ["replicas"] = wanted } }),
        };
    }
}
