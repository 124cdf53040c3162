using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Transfers;

public sealed class PausedProbeTests : IProber
{
    private readonly FakeTimeProvider _time = new();
    private PodActor _actor = null!;
    private int _probeCount;

    [Fact]
    public async Task A_probe_that_overlaps_a_pause_does_not_count_as_failed()
    {
        var container = new Container { Name = "c", LivenessProbe = new() { FailureThreshold = 1 } };
        var record = new ContainerRecord { Name = "c", Phase = ContainerPhase.Running, StartCount = 1 };
        _actor = new PodActor(new Pod { Spec = new() { Containers = [container] } })
        {
            State = new PodState { AcceptedAt = _time.GetUtcNow(), Containers = [record] },
        };
        string? failure = null;
        await using var runner = new ProbeRunner(this, _time);
        runner.Observe(_actor, input => failure ??= (input as PodInput.Unhealthy)?.Message);
        await Eventually.StepUntilAsync(
            () => _time.Advance(TimeSpan.FromSeconds(10)), () => failure is not null, () => "no probe has failed");
        Assert.Equal("probe 4", failure);
    }

    // The pause starts during the first probe, and ends during the third.
    Task<string?> IProber.ProbeOnceAsync(
        Pod pod, int container, int attempt, Probe probe, CancellationToken cancellationToken)
    {
        if (++_probeCount is 1 or 3) _actor.TogglePause();
        return Task.FromResult<string?>($"probe {_probeCount}");
    }

    Task<string?> IProber.RunHookAsync(
        Pod pod, int container, int attempt, LifecycleHandler hook, CancellationToken cancellationToken) =>
        throw new InvalidOperationException("the container has no hook");
}
