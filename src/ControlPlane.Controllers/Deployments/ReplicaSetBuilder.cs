using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Deployments;

/// <summary>Builds the ReplicaSet for a new template.</summary>
internal static class ReplicaSetBuilder
{
    /// <param name="hash">The pod template hash, which is also the name's suffix.</param>
    /// <param name="replicas">The initial replica count.</param>
    /// <param name="maxReplicas">The Deployment's replicas plus <c>maxSurge</c>.</param>
    public static JsonObject Build(Deployment deployment, string hash, int replicas, long revision, int maxReplicas)
    {
        var template = (JsonObject)Templates.WithoutHash(deployment.Spec.Template).DeepClone();
        var labels = ObjectIn(ObjectIn(template, "metadata"), "labels");
        labels[Templates.HashLabel] = hash;
        var selector = (JsonObject)JsonSerializer.SerializeToNode(
            deployment.Spec.Selector ?? new(), LabelSelectorSpec.TypeInfo)!;
        ObjectIn(selector, "matchLabels")[Templates.HashLabel] = hash;
        var spec = new JsonObject { ["replicas"] = replicas, ["selector"] = selector, ["template"] = template };
        if (deployment.Spec.MinReadySeconds is { } seconds and > 0) spec["minReadySeconds"] = seconds;

        var annotations = new JsonObject();
        foreach (var (key, value) in Revisions.Inherited(deployment)) annotations[key] = value;
        annotations[Revisions.DesiredReplicas] = Revisions.Format(deployment.Replicas);
        annotations[Revisions.MaxReplicas] = Revisions.Format(maxReplicas);
        annotations[Revisions.Revision] = Revisions.Format(revision);
        return new()
        {
            ["apiVersion"] = ReplicaSet.Resource.Kind.ApiVersion,
            ["kind"] = ReplicaSet.Resource.Kind.Kind,
            ["metadata"] = new JsonObject
            {
                ["name"] = $"{deployment.Metadata.Name}-{hash}",
                ["namespace"] = deployment.Metadata.Namespace,
                ["labels"] = labels.DeepClone(),
                ["annotations"] = annotations,
                ["ownerReferences"] = new JsonArray(
                    JsonSerializer.SerializeToNode(OwnerReference.To(deployment), KindJson.OwnerReference)),
            },
            ["spec"] = spec,
        };
    }

    private static JsonObject ObjectIn(JsonObject parent, string field)
    {
        if (parent[field] is not JsonObject value) parent[field] = value = [];
        return value;
    }
}
