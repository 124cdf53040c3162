using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Backups.Holds;

/// <summary>Starts a controller only once the cluster is not held. No hold begins in a running cluster.</summary>
internal sealed class HeldController(IController controller, Func<bool> isHeld, TimeProvider time) : IController
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    public string Name => controller.Name;

    public async Task RunAsync(CancellationToken stop)
    {
        await Poll.UntilAsync(() => Task.FromResult(!isHeld()), PollInterval, Timeout.InfiniteTimeSpan, time, stop);
        await controller.RunAsync(stop);
    }
}
