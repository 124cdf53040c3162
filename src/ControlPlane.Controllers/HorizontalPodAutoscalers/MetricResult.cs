using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>The result of evaluating one metric.</summary>
/// <param name="Replicas">The proposed replica count, or null if the evaluation failed.</param>
/// <param name="Name">The metric's description in rescale events, as Kubernetes words it.</param>
/// <param name="Status">The metric's status. Its type is unset on failure.</param>
/// <param name="Reason">The event reason on failure.</param>
/// <param name="Message">The error message on failure.</param>
/// <param name="Failure">The error message as it appears in the summary of all metrics.</param>
internal sealed record MetricResult(
    int? Replicas, string Name, MetricStatus Status, string Reason = "", string Message = "", string Failure = "")
{
    /// <summary>Evaluates a <c>Resource</c> or <c>ContainerResource</c> metric.</summary>
    public static MetricResult Of(
        MetricSpec metric, int replicas, IReadOnlyCollection<Pod> pods, PodMetricsSnapshot metrics, DateTimeOffset now)
    {
        var isContainer = metric.Type == "ContainerResource";
        if ((isContainer ? metric.ContainerResource : metric.Resource) is not { Target: { } target } source)
        {
            return Failed($"FailedGet{metric.Type}Metric", "the metric has no source or no target",
                $"failed to get {metric.Type.ToLowerInvariant()} metric value: ");
        }

        var goal = target.AverageUtilization is { } percent
            ? new MetricGoal(IsPercentage: true, percent)
            : MetricGoal.Of(target.AverageValue);
        var kind = isContainer ? "container resource" : "resource";
        try
        {
            if (pods.Count == 0) throw MetricException.NoPods();
            var proposal = ReplicaProposal.Of(replicas, metrics.Measure(pods, source, now), goal)
                ?? throw MetricException.NoReadyPods();
            var current = new ResourceMetricStatus(source.Name, source.Container, new(
                goal.IsPercentage ? (int)Math.Min(proposal.Current, int.MaxValue) : null,
                Quantity.FromMilli(proposal.AverageMilli).ToString()));
            return new(
                proposal.Replicas,
                goal.IsPercentage
                    ? $"{source.Name} {kind} utilization (percentage of request)"
                    : $"{source.Name} {kind}",
                isContainer ? new(metric.Type, null, current) : new(metric.Type, current));
        }
        catch (MetricException exception)
        {
            return Failed(
                isContainer ? "FailedGetContainerResourceMetric" : "FailedGetResourceMetric",
                $"failed to get {source.Name} {(goal.IsPercentage ? "utilization" : "usage")}: {exception.Message}",
                $"failed to get {source.Name} {(isContainer ? "container" : "resource")} metric value: ");
        }
    }

    public static MetricResult Failed(string reason, string message, string prefix) =>
        new(null, "", new MetricStatus(), reason, message, prefix + message);
}
