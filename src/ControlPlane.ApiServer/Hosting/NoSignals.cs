using Microsoft.Extensions.Hosting;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>
/// A host lifetime that installs no signal handlers. The default one would take Ctrl-C and SIGTERM from the executable,
/// which stops pods and the store in a specific order.
/// </summary>
internal sealed class NoSignals : IHostLifetime
{
    public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
