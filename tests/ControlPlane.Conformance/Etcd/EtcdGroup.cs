using ControlPlane.Harness;

namespace ControlPlane.Conformance.Etcd;

/// <summary>Three real servers with the etcd API enabled, shared by the tests of one class.</summary>
public sealed class EtcdGroup : IAsyncLifetime
{
    private ServerGroup? _servers;

    internal Scratch Scratch { get; } = new();

    internal ServerGroup Servers => _servers ?? throw new InvalidOperationException("not started");

    /// <summary>All endpoints, in the format of <c>--endpoints</c>.</summary>
    internal string Endpoints => string.Join(',', Enumerable.Range(0, Servers.Count).Select(Servers.EtcdEndpoint));

    public async ValueTask InitializeAsync() => _servers = await ServerGroup.StartAsync(Scratch, 3, onEtcd: false);

    public async ValueTask DisposeAsync()
    {
        if (_servers is not null) await _servers.DisposeAsync();
        Scratch.Dispose();
    }
}
