using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Selectors;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>One sync of a HorizontalPodAutoscaler. Conditions and events use the same messages as Kubernetes.</summary>
internal sealed class AutoscalerSync
{
    private readonly HorizontalPodAutoscaler _autoscaler;
    private readonly World _world;
    private readonly ScaleHistory _history;
    private readonly Plan _plan = new();
    private HorizontalPodAutoscalerStatus _status;

    public AutoscalerSync(
        HorizontalPodAutoscaler autoscaler, World world, AutoscalerInputs inputs, ScaleHistory history)
    {
        _autoscaler = autoscaler;
        _world = world;
        _history = history;
        _status = autoscaler.Status;
        if (inputs.Target is { } target) Decide(target, inputs);
        else ReportMissingTarget(inputs.Problem);
    }

    /// <summary>The replica change, or null if there is none.</summary>
    public (int From, int To, string Reason)? Change { get; private set; }

    /// <summary>Returns the plan: the change of a built-in target, if any, followed by events and the status.</summary>
    public Plan ToPlan() => _plan.SetStatus(_autoscaler, _autoscaler with { Status = _status });

    /// <summary>Returns the event and status to write after the server has rejected the replica change.</summary>
    public Plan AfterRejection(string rejection)
    {
        var (from, to, reason) = Change!.Value;
        SetCondition("AbleToScale", false, "FailedUpdateScale",
            $"the HPA controller was unable to update the target scale: {rejection}");
        var status = _status with { DesiredReplicas = from, LastScaleTime = _autoscaler.Status.LastScaleTime };
        return new Plan()
            .Event(_autoscaler, "Warning", "FailedRescale", $"New size: {to}; reason: {reason}; error: {rejection}")
            .SetStatus(_autoscaler, _autoscaler with { Status = status });
    }

    private void ReportMissingTarget(string problem)
    {
        _plan.Event(_autoscaler, "Warning", "FailedGetScale", problem);
        SetCondition("AbleToScale", false, "FailedGetScale",
            $"the HPA controller was unable to get the target's current scale: {problem}");
    }

    private void Decide(ScaledObject target, AutoscalerInputs inputs)
    {
        SetCondition("AbleToScale", true, "SucceededGetScale",
            "the HPA controller was able to get the target's current scale");
        var spec = _autoscaler.Spec;
        var current = target.Replicas;
        _status = _status with { CurrentReplicas = current, CurrentMetrics = null };
        // A target without replicas counts as paused, and would never come back.
        var minReplicas = Math.Max(1, spec.MinReplicas ?? 1);
        if (current == 0)
        {
            SetCondition("ScalingActive", false, "ScalingDisabled",
                "scaling is disabled since the replica count of the target is zero");
            _status = _status with { DesiredReplicas = 0 };
        }
        else if (current > spec.MaxReplicas)
        {
            Scale(target, spec.MaxReplicas, "Current number of replicas above Spec.MaxReplicas");
        }
        else if (current < minReplicas) Scale(target, minReplicas, "Current number of replicas below Spec.MinReplicas");
        else if (Propose(target, inputs) is var (proposed, metric))
        {
            var wanted = Limit(current, proposed, minReplicas);
            Scale(target, wanted, proposed > current ? $"{metric} above target" : "All metrics below target");
        }
    }

    // Returns the highest replica count that any metric proposes, or null if the metrics are insufficient.
    private (int Replicas, string Metric)? Propose(ScaledObject target, AutoscalerInputs inputs)
    {
        if (target.Selector.Length == 0)
        {
            const string Message = "the HPA target's scale is missing a selector; set labelSelectorPath in its "
                + "definition, and fill that field";
            _plan.Event(_autoscaler, "Warning", "SelectorRequired", Message);
            SetCondition("ScalingActive", false, "InvalidSelector", Message);
            return null;
        }

        var selector = LabelSelector.Parse(target.Selector);
        var pods = _world.All<Pod>(_autoscaler.Metadata.Namespace)
            .Where(pod => selector.Matches(pod.Metadata.Labels)).ToList();
        var results = _autoscaler.Spec.Metrics
            .Select((metric, index) => inputs.Samples.ElementAtOrDefault(index) is { } sample
                ? AdapterMetrics.Evaluate(metric, target, pods, sample)
                : MetricResult.Of(metric, target.Replicas, pods, inputs.Resources, _world.Now)).ToList();
        _status = _status with { CurrentMetrics = [.. results.Select(result => result.Status)] };
        var failures = results.Where(result => result.Replicas is null).ToList();
        foreach (var failure in failures) _plan.Event(_autoscaler, "Warning", failure.Reason, failure.Message);
        var highest = results.Except(failures).MaxBy(result => result.Replicas);
        // A failed metric might have proposed more replicas, so it blocks scaling down.
        if (highest is null || (failures.Count > 0 && highest.Replicas < target.Replicas))
        {
            if (failures.Count == 0) return null;
            SetCondition("ScalingActive", false, failures[0].Reason,
                $"the HPA was unable to compute the replica count: {failures[0].Message}");
            _plan.Event(_autoscaler, "Warning", "FailedComputeMetricsReplicas",
                $"invalid metrics ({failures.Count} invalid out of {results.Count}), first error is:"
                    + $" {failures[0].Failure}");
            return null;
        }

        SetCondition("ScalingActive", true, "ValidMetricFound",
            $"the HPA was able to successfully calculate a replica count from {highest.Name}");
        return (highest.Replicas!.Value, highest.Name);
    }

    private int Limit(int current, int proposed, int minReplicas)
    {
        var up = ScalingRules.UpOf(_autoscaler.Spec.Behavior);
        var down = ScalingRules.DownOf(_autoscaler.Spec.Behavior);
        var stabilized = _history.Stabilize(_world.Now, current, proposed, up, down);
        if (stabilized == proposed)
        {
            SetCondition("AbleToScale", true, "ReadyForNewScale", "recommended size matches current size");
        }
        else if (proposed >= current)
        {
            SetCondition("AbleToScale", true, "ScaleUpStabilized", "recent recommendations were lower than current one,"
                + " applying the lowest recent recommendation");
        }
        else
        {
            SetCondition("AbleToScale", true, "ScaleDownStabilized", "recent recommendations were higher than current"
                + " one, applying the highest recent recommendation");
        }

        if (stabilized > current)
        {
            var most = _autoscaler.Spec.MaxReplicas;
            // Without a behavior, Kubernetes applies its older rule and not the default policies.
            var bound = _autoscaler.Spec.Behavior is null
                ? (int)Math.Clamp(2L * current, 4, int.MaxValue)
                : _history.Bound(_world.Now, current, up, isUp: true);
            if (stabilized > Math.Min(most, bound))
            {
                return Limited(Math.Min(most, bound), most > bound ? "ScaleUpLimit" : "TooManyReplicas", most > bound
                    ? "the desired replica count is increasing faster than the maximum scale rate"
                    : "the desired replica count is more than the maximum replica count");
            }
        }
        else if (stabilized < current)
        {
            var bound = _history.Bound(_world.Now, current, down, isUp: false);
            if (stabilized < Math.Max(minReplicas, bound))
            {
                return Limited(Math.Max(minReplicas, bound), minReplicas < bound ? "ScaleDownLimit" : "TooFewReplicas",
                    minReplicas < bound
                    ? "the desired replica count is decreasing faster than the maximum scale rate"
                    : "the desired replica count is less than the minimum replica count");
            }
        }

        SetCondition("ScalingLimited", false, "DesiredWithinRange", "the desired count is within the acceptable range");
        return stabilized;
    }

    private int Limited(int replicas, string reason, string message)
    {
        SetCondition("ScalingLimited", true, reason, message);
        return replicas;
    }

    private void Scale(ScaledObject target, int wanted, string reason)
    {
        _status = _status with { DesiredReplicas = wanted };
        if (wanted == target.Replicas) return;
        Change = (target.Replicas, wanted, reason);
        target.Scale?.Invoke(_plan, wanted);
        SetCondition("AbleToScale", true, "SucceededRescale",
            $"the HPA controller was able to update the target scale to {wanted}");
        _plan.Event(_autoscaler, "Normal", "SuccessfulRescale", $"New size: {wanted}; reason: {reason}");
        _status = _status with { LastScaleTime = _world.Now };
    }

    private void SetCondition(string type, bool isTrue, string reason, string message) => _status = _status with
    {
        Conditions = _status.Conditions.Set(new()
        {
            Type = type,
            Status = isTrue ? "True" : "False",
            Reason = reason,
            Message = message,
            LastTransitionTime = _world.Now,
        }),
    };
}
