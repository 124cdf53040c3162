namespace ControlPlane.Conformance.Differential;

/// <summary>One <see cref="ServerPair"/> for the differential tests, which run one after another.</summary>
/// <remarks>A class that stores the seeds or a sample's CRD has its own servers, as a class fixture.</remarks>
[CollectionDefinition(nameof(SharedServers))]
[Trait("Sandbox", nameof(SharedServers))]
public sealed class SharedServersCollection : ICollectionFixture<SharedServers>;

/// <summary>Owns the servers. The first test that needs them starts them.</summary>
public sealed class SharedServers : IAsyncDisposable
{
    internal ServerPair Pair { get; } = new();

    public ValueTask DisposeAsync() => Pair.DisposeAsync();
}
