using ControlPlane.Controllers.HorizontalPodAutoscalers;

namespace ControlPlane.Tests.Controllers.HorizontalPodAutoscalers;

/// <summary>Tests replica proposals with the cases from the Kubernetes documentation.</summary>
public sealed class ReplicaProposalTests
{
    private static readonly MetricGoal Half = new(IsPercentage: true, 50);

    // Each pod requests 100. "80" is its usage, "?" has no metrics, and "-" is not ready.
    [Theory]
    [InlineData("100 100", 4, "twice the goal is twice the pods")]
    [InlineData("54 54", 2, "a tenth is no reason for a change")]
    [InlineData("10 10 10 10", 1, "a fifth of the goal")]
    [InlineData("100 ?", 2, "a pod without figures may use nothing")]
    [InlineData("20 20 ?", 3, "a pod without figures may use all that it requests")]
    [InlineData("100 100 -", 4, "a pod that starts may take over work")]
    [InlineData("10 10 -", 1, "a pod that starts does not hold others")]
    public void Replicas_are_proposed_from_utilization(string pods, int expected, string because)
    {
        var measured = pods.Split(' ').Select(pod => new MeasuredPod(
            pod != "-", long.TryParse(pod, out var used) ? used : null, 100)).ToList();
        Assert.True(expected == ReplicaProposal.Of(measured.Count, measured, Half)?.Replicas, because);
    }

    [Fact]
    public void Without_metrics_there_is_no_proposal() =>
        Assert.Null(ReplicaProposal.Of(2, [new(true, null, 100), new(false, 80, 100)], Half));

    [Fact]
    public void Large_values_do_not_overflow()
    {
        var proposal = ReplicaProposal.Of(1, [new(true, long.MaxValue, 1)], new(IsPercentage: true, 1));
        Assert.Equal(new(int.MaxValue, long.MaxValue, long.MaxValue), proposal);
    }
}
