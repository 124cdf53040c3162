using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>The scale target of an autoscaler.</summary>
/// <param name="Replicas">The current desired replica count.</param>
/// <param name="Scale">
/// Adds a replica change to a plan. The write fails if the object has changed since it was read.
/// </param>
internal sealed record ScaledObject(int Replicas, LabelSelectorSpec Selector, Action<Plan, int> Scale)
{
    /// <summary>The selector in <c>labelSelector</c> query syntax.</summary>
    public string Query => LabelSelectorSpec.Spell(
        (JsonObject)JsonSerializer.SerializeToNode(Selector, LabelSelectorSpec.TypeInfo)!);

    /// <param name="problem">The reason why the target was not found, as Kubernetes words it.</param>
    public static ScaledObject? Find(World world, HorizontalPodAutoscaler autoscaler, out string problem)
    {
        var target = autoscaler.Spec.ScaleTargetRef;
        var @namespace = autoscaler.Metadata.Namespace;
        var name = target.Name;
        var kind = GroupVersionKind.From(target.ApiVersion ?? "", target.Kind);
        problem = "";
        switch (kind.Group, kind.Kind)
        {
            case ("apps", "Deployment"):
                return Of(world.Get<Deployment>(@namespace, name), name, one => one.Replicas, one => one.Spec.Selector,
                    ref problem);
            case ("apps", "ReplicaSet"):
                return Of(world.Get<ReplicaSet>(@namespace, name), name, one => one.Replicas, one => one.Spec.Selector,
                    ref problem);
            case ("apps", "StatefulSet"):
                return Of(world.Get<StatefulSet>(@namespace, name), name, one => one.Spec.Replicas ?? 1,
                    one => one.Spec.Selector, ref problem);
            case ("", "ReplicationController"):
                return Of(world.Get<ReplicationController>(@namespace, name), name, one => one.Spec.Replicas ?? 1,
                    one => new() { MatchLabels = one.Spec.Selector }, ref problem);
            default:
                problem = $"no matches for kind \"{kind.Kind}\" in group \"{kind.Group}\"";
                return null;
        }
    }

    private static ScaledObject? Of<T>(T? found, string name, Func<T, int> replicas,
        Func<T, LabelSelectorSpec?> selector, ref string problem) where T : class, IResource<T>
    {
        if (found is null)
        {
            problem = $"{T.Resource.QualifiedName} \"{name}\" not found";
            return null;
        }

        return new(replicas(found), selector(found) ?? new(), (plan, wanted) =>
            plan.Patch(found, new() { ["spec"] = new JsonObject { ["replicas"] = wanted } }));
    }
}
