using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>One pod's sample for one metric.</summary>
/// <param name="IsReady">False while the pod is starting and its usage is not yet representative.</param>
/// <param name="UsedMilli">The usage in millicores or millibytes, or null if there are no metrics.</param>
/// <param name="RequestedMilli">The request in the same unit. Positive if the target is a utilization.</param>
internal readonly record struct MeasuredPod(bool IsReady, long? UsedMilli, long RequestedMilli);

/// <summary>The target value of a metric.</summary>
/// <param name="IsPercentage">True for a percentage of the pods' requests, false for milli-units per pod.</param>
internal readonly record struct MetricGoal(bool IsPercentage, long Target)
{
    /// <summary>Returns the goal for a quantity. It is at least one milli-unit.</summary>
    public static MetricGoal Of(string? quantity) =>
        new(IsPercentage: false, Quantity.TryParse(quantity ?? "", out var value) ? Math.Max(1, value.MilliValue) : 1);
}
