using System.Text.Json.Nodes;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Schemas;

/// <summary>Finds the inputs of a Kubernetes newer than 1.34 that a server below level 6 would mishandle.</summary>
/// <remarks>
/// Such a server would create no pods from the template, scale the target to zero for good, or drop the driver's field.
/// </remarks>
internal static class NewerInputs
{
    public const int Level = 6;

    public static bool MayBeIn(ResourceDescriptor resource) =>
        resource.Group is "apps" or "batch" or "autoscaling" or "controlplane.dev"
        || (resource.Group, resource.Plural) is ("", "replicationcontrollers") or ("storage.k8s.io", "csidrivers");

    /// <summary>Returns the path of the first such input, or null.</summary>
    public static string? FindIn(JsonObject document, ResourceDescriptor resource)
    {
        if (resource.Custom is not null || !MayBeIn(resource)) return null;
        string? path = null;
        SchemaWalk.Visit(ObjectCheck.Of(document), SchemaCatalog.BuiltIn.Of(resource), (value, type) =>
        {
            if (path is null && FieldIn(value, type) is { } field) path = value.PathOf(field);
        });
        return path;
    }

    private static string? FieldIn(ObjectCheck value, SchemaNode type) => type.Name switch
    {
        "io.k8s.api.core.v1.Container"
            when (value.Name, value.Text("restartPolicy")) is not ((_, "") or ("initContainers", "Always")) =>
            "restartPolicy",
        "io.k8s.api.autoscaling.v1.HorizontalPodAutoscalerSpec"
            or "io.k8s.api.autoscaling.v2.HorizontalPodAutoscalerSpec" when value.Number("minReplicas") == 0 =>
            "minReplicas",
        "io.k8s.api.storage.v1.CSIDriverSpec" when value.IsTrue("serviceAccountTokenInSecrets") =>
            "serviceAccountTokenInSecrets",
        _ => null,
    };
}
