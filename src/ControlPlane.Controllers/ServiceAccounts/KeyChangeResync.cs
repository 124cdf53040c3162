using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.ServiceAccounts;

/// <summary>Requeues the objects that contain the CA or a token whenever the cluster's keys change.</summary>
/// <param name="nextChange">Returns a task that completes at the next change.</param>
internal sealed class KeyChangeResync(Func<Task> nextChange, params Action[] resyncs) : IController
{
    private Task _changed = nextChange();

    public string Name => "key-change-controller";

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await _changed.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cancellationToken.IsCancellationRequested) return;
            _changed = nextChange();
            foreach (var resync in resyncs) resync();
        }
    }
}
