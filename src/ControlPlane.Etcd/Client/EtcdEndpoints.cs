namespace ControlPlane.Etcd.Client;

/// <summary>The configured etcd endpoints, of which one is in use. Thread-safe.</summary>
/// <remarks>
/// Calls are not load-balanced, so that a server's watch and writes see the same member, and all fail over together if
/// it is partitioned.
/// </remarks>
internal sealed class EtcdEndpoints : IDisposable
{
    private readonly EtcdConnection[] _connections;
    private int _current;

    public EtcdEndpoints(IReadOnlyList<Uri> endpoints, EtcdCredentials? credentials, EtcdLogin? login)
    {
        if (endpoints.Count == 0) throw new ArgumentException("no etcd endpoint is specified", nameof(endpoints));
        _connections = [.. endpoints.Select(endpoint => new EtcdConnection(endpoint, credentials, login))];
    }

    public EtcdConnection Current => _connections[Volatile.Read(ref _current)];

    /// <summary>
    /// Fails over to the next endpoint, unless another caller has already moved on from <paramref name="failed"/>.
    /// </summary>
    public void FailOver(EtcdConnection failed)
    {
        var index = Array.IndexOf(_connections, failed);
        Interlocked.CompareExchange(ref _current, (index + 1) % _connections.Length, index);
    }

    public override string ToString() =>
        string.Join(", ", _connections.Select(connection => connection.Endpoint.GetLeftPart(UriPartial.Authority)));

    public void Dispose()
    {
        foreach (var connection in _connections) connection.Dispose();
    }
}
