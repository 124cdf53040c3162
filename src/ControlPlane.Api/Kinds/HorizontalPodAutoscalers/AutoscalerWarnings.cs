using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using static ControlPlane.Api.Rules.TypeWarning;

namespace ControlPlane.Api.Kinds.HorizontalPodAutoscalers;

/// <summary>Warns about the targets and metrics that the autoscaler does not support.</summary>
internal static class AutoscalerWarnings
{
    private const string Metric = "autoscaling.v2.MetricSpec";
    private const string NotMeasured = "this metric is not measured, which prevents scaling down; use the type "
        + "Resource or ContainerResource, with cpu or memory";

    public static readonly TypeWarning[] All =
    [
        NoEffect("autoscaling.v2.HorizontalPodAutoscalerSpec", "scaleTargetRef",
            "only a Deployment, ReplicaSet, StatefulSet or ReplicationController can be autoscaled",
            spec => !IsScalable(spec.ChildOrEmpty("scaleTargetRef"))),
        NoEffect("autoscaling.v2.HPAScalingRules", "tolerance", "the tolerance is always 10%",
            rules => rules.Amount("tolerance")?.MilliValue != 100),
        About(Metric, "external", NotMeasured),
        About(Metric, "object", NotMeasured),
        About(Metric, "pods", NotMeasured),
        About("autoscaling.v2.ResourceMetricSource", "name", NotMeasured, IsOtherResource),
        About("autoscaling.v2.ContainerResourceMetricSource", "name", NotMeasured, IsOtherResource),
        NoEffect("autoscaling.v2.MetricTarget", "value", "use averageValue or averageUtilization",
            target => target.Parent?.Name is "resource" or "containerResource"),
    ];

    private static bool IsOtherResource(ObjectCheck source) => source.Text("name") is not ("cpu" or "memory");

    private static bool IsScalable(ObjectCheck target) => (target.Text("apiVersion").Split('/'), target.Text("kind"))
        is (["apps", _], "Deployment" or "ReplicaSet" or "StatefulSet") or ([_], "ReplicationController");
}
