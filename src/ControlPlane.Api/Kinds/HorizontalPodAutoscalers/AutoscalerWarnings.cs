using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using static ControlPlane.Api.Rules.TypeWarning;

namespace ControlPlane.Api.Kinds.HorizontalPodAutoscalers;

/// <summary>Warns about the targets and metrics that the autoscaler does not support.</summary>
internal static class AutoscalerWarnings
{
    private const string NotMeasured = "only cpu and memory are measured, so this metric prevents scaling down";

    public static readonly TypeWarning[] All =
    [
        NoEffect("autoscaling.v2.HorizontalPodAutoscalerSpec", "scaleTargetRef", "this kind has no scale subresource",
            spec => !MayBeScalable(spec.ChildOrEmpty("scaleTargetRef"))),
        About("autoscaling.v2.HorizontalPodAutoscalerSpec", "minReplicas",
            "0 is treated as 1: the target is scaled neither to nor from zero",
            spec => spec.Number("minReplicas") == 0),
        NoEffect("autoscaling.v2.HPAScalingRules", "tolerance", "the tolerance is always 10%",
            rules => rules.Amount("tolerance")?.MilliValue != 100),
        About("autoscaling.v2.ResourceMetricSource", "name", NotMeasured, IsOtherResource),
        About("autoscaling.v2.ContainerResourceMetricSource", "name", NotMeasured, IsOtherResource),
        NoEffect("autoscaling.v2.MetricTarget", "value", "use averageValue or averageUtilization",
            target => target.Parent?.Name is "resource" or "containerResource"),
        NoEffect("autoscaling.v2.MetricTarget", "value", "use averageValue", target => target.Parent?.Name is "pods"),
        NoEffect("autoscaling.v2.MetricTarget", "averageUtilization", "only resources have requests",
            target => target.Parent?.Name is "pods" or "object" or "external"),
    ];

    private static bool IsOtherResource(ObjectCheck source) => source.Text("name") is not ("cpu" or "memory");

    // A custom or aggregated kind may be installed later.
    private static bool MayBeScalable(ObjectCheck target)
    {
        var kind = GroupVersionKind.From(target.Text("apiVersion"), target.Text("kind"));
        return !ResourceFacts.HasGroup(kind.Group) || (kind.Group, kind.Kind)
            is ("apps", "Deployment" or "ReplicaSet" or "StatefulSet") or ("", "ReplicationController");
    }
}
