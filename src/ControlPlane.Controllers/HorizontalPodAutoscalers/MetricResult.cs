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
    public static MetricResult Of(
        MetricSpec metric, int replicas, IReadOnlyCollection<Pod> pods, PodMetricsSnapshot metrics, DateTimeOffset now)
    {
        var isContainer = metric.Type == "ContainerResource";
        if ((isContainer ? metric.ContainerResource : metric.Resource) is not { Target: { } target } source)
        {
            return Failed($"FailedGet{metric.Type}Metric", $"metrics of type {metric.Type} are not measured here",
                $"failed to get {metric.Type.ToLowerInvariant()} metric value: ");
        }

        var goal = target.AverageUtilization is { } percent
            ? new MetricGoal(IsPercentage: true, percent)
            : new(IsPercentage: false, Quantity.TryParse(target.AverageValue ?? "", out var value)
                ? Math.Max(1, value.MilliValue) : 1);
        var kind = isContainer ? "container resource" : "resource";
        try
        {
            if (pods.Count == 0)
            {
                throw new MetricException("no pods returned by selector while calculating replica count");
            }

            var proposal = ReplicaProposal.Of(replicas, metrics.Measure(pods, source, now), goal)
                ?? throw new MetricException("did not receive metrics for targeted pods (pods might be unready)");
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

    private static MetricResult Failed(string reason, string message, string prefix) =>
        new(null, "", new MetricStatus(), reason, message, prefix + message);
}
