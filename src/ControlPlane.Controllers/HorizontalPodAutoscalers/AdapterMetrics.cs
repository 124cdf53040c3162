using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>Evaluates <c>Pods</c>, <c>Object</c> and <c>External</c> metrics with the Kubernetes algorithms.</summary>
internal static class AdapterMetrics
{
    /// <param name="pods">The pods that the target's selector matches.</param>
    public static MetricResult Evaluate(
        MetricSpec metric, ScaledObject target, IReadOnlyCollection<Pod> pods, AdapterSample sample)
    {
        var source = (metric.Pods ?? metric.OfObject ?? metric.External)!;
        var type = metric.Type.ToLowerInvariant();
        var name = source.Metric.Name;
        try
        {
            if (sample.Failure is { } failure) throw new MetricException(failure);
            var (replicas, current) = metric.Pods is null
                ? FromTotal(metric, source.Target, target, pods, sample)
                : FromPods(source.Target, target, pods, sample);
            var measured = new AdapterMetricStatus
            {
                Metric = source.Metric,
                DescribedObject = source.DescribedObject,
                Current = current,
            };
            return new(replicas, $"{source.DescribedObject?.Kind ?? type} metric {name}", new MetricStatus(metric.Type)
            {
                Pods = metric.Pods is null ? null : measured,
                OfObject = metric.OfObject is null ? null : measured,
                External = metric.External is null ? null : measured,
            });
        }
        catch (MetricException exception)
        {
            return MetricResult.Failed($"FailedGet{metric.Type}Metric",
                $"unable to get metric {name}: {exception.Message}", $"failed to get {type} metric value: ");
        }
    }

    private static (int Replicas, MetricValue Current) FromPods(
        MetricTarget goal, ScaledObject target, IReadOnlyCollection<Pod> pods, AdapterSample sample)
    {
        if (pods.Count == 0) throw MetricException.NoPods();
        var byPod = sample.Values.ToLookup(value => value.Name, value => (long?)value.Milli);
        var measured = pods.Where(pod => pod.IsAlive).Select(pod => new MeasuredPod(
            pod.Status.Phase is not (null or PodPhase.Pending), byPod[pod.Metadata.Name].LastOrDefault(), 0)).ToList();
        var proposal = ReplicaProposal.Of(target.Replicas, measured, MetricGoal.Of(goal.AverageValue))
            ?? throw MetricException.NoReadyPods();
        return (proposal.Replicas, new MetricValue(AverageValue: Format(proposal.AverageMilli)));
    }

    // Casts of a double saturate.
    private static (int Replicas, MetricValue Current) FromTotal(
        MetricSpec metric, MetricTarget goal, ScaledObject target, IReadOnlyCollection<Pod> pods, AdapterSample sample)
    {
        var isObject = metric.OfObject is not null;
        if (isObject && sample.Values.Count > 1)
        {
            throw new MetricException($"the custom metrics API returned {sample.Values.Count} results for one object");
        }

        var total = sample.Values.Sum(value => (double)value.Milli);
        // An Object metric can have both values, so its type decides.
        if (goal.AverageValue is not null && (!isObject || goal.Type == "AverageValue"))
        {
            double perPod = MetricGoal.Of(goal.AverageValue).Target;
            var existing = target.StatusReplicas;
            var isClose = ReplicaProposal.IsWithinTolerance(total / (perPod * existing));
            var average = (long)Math.Ceiling(total / Math.Max(1, existing));
            return (isClose ? existing : (int)Math.Ceiling(total / perPod), new(AverageValue: Format(average)));
        }

        if (goal.Value is null || (isObject && goal.Type != "Value"))
        {
            throw new MetricException($"the target of type {goal.Type} has no such value; set the type that it has");
        }

        var current = new MetricValue { Value = Format((long)total) };
        var ratio = total / MetricGoal.Of(goal.Value).Target;
        if (ReplicaProposal.IsWithinTolerance(ratio)) return (target.Replicas, current);
        if (pods.Count == 0) throw MetricException.NoPods();
        var ready = pods.Count(pod => pod.Status.Phase == PodPhase.Running && pod.IsReady);
        return ((int)Math.Ceiling(ratio * ready), current);
    }

    private static string Format(long milli) => Quantity.FromMilli(milli).ToString();
}
