namespace ControlPlane.Conformance.Differential;

/// <summary>One <see cref="ServerPair"/> for all differential tests, which run one after another.</summary>
[CollectionDefinition(nameof(SharedServers))]
public sealed class SharedServersCollection : ICollectionFixture<SharedServers>;

/// <summary>Owns the servers of the collection. The first test that needs them starts them.</summary>
public sealed class SharedServers : IAsyncDisposable
{
    internal ServerPair Pair { get; } = new();

    public ValueTask DisposeAsync() => Pair.DisposeAsync();
}
