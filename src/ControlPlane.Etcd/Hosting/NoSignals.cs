using Microsoft.Extensions.Hosting;

namespace ControlPlane.Etcd.Hosting;

/// <summary>
/// A host lifetime that ignores signals. The owner stops the endpoint, and the executable handles Ctrl-C.
/// </summary>
internal sealed class NoSignals : IHostLifetime
{
    public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
