using System.Runtime.CompilerServices;
using ControlPlane.Harness;
using ControlPlane.Health.Objects;
using ControlPlane.Tests.ApiServer;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Health.Objects;

[Collection(nameof(AloneInTheProcess))]
public sealed class ClusterWatchTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task An_outdated_snapshot_is_released_without_another_reader()
    {
        await using var tasks = new TaskSupervisor(NullLogger.Instance, TimeProvider.System);
        var watch = new ClusterWatch(
            server.Host.Client, () => server.Host.Kinds, new HealthyServer(), TimeProvider.System, tasks);
        await watch.WhenListedAsync(TestContext.Current.CancellationToken);
        var snapshot = Read(watch);

        await server.NewNamespaceAsync();

        await Eventually.StepUntilAsync(GC.Collect, () => !snapshot.IsAlive, () => "the watch keeps the snapshot");
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference Read(ClusterWatch watch) => new(watch.Snapshot());

    private sealed class HealthyServer : IServerHealth;
}
