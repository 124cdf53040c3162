using ControlPlane.Conformance.Machines;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Tenants;

/// <summary>Three nodes with <c>manifests/tenants</c> applied. The first test that needs them starts them.</summary>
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
        await kubectl.OkAsync(
            "apply", "--warnings-as-errors", "-f", Path.Combine(Repository.Root, "manifests", "tenants"));
        return kubectl;
    }
}
