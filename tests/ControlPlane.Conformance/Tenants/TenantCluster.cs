using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Tenants;

/// <summary>Three nodes with the tenants that all tests share. The first test that needs them starts them.</summary>
public sealed class TenantCluster : IAsyncDisposable
{
    private MachinePool? _pool;
    private Task<Kubectl>? _started;

    public ValueTask DisposeAsync() => _pool?.DisposeAsync() ?? ValueTask.CompletedTask;

    internal Task<Kubectl> ConnectAsync() => _started ??= StartAsync();

    private async Task<Kubectl> StartAsync()
    {
        // Starting JVMs can delay heartbeats, and no test here waits for a node failure.
        _pool = new() { NodeGracePeriod = "5m" };
        TenantImages.AddTo(_pool.Registry);
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        await _pool.StartAsync("usual", "usual", "usual");
        foreach (var tenant in (string[])["buildbot", "flink", "jenkins", "spark", "zookeeper"])
        {
            var path = Path.Combine(Repository.Root, "manifests", "tenants", $"{tenant}.yaml");
            await kubectl.OkAsync("apply", "--warnings-as-errors", "-f", path);
        }

        return kubectl;
    }
}
