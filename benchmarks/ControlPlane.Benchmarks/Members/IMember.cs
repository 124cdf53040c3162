namespace ControlPlane.Benchmarks.Members;

/// <summary>An in-process store under benchmark.</summary>
internal interface IMember : IAsyncDisposable
{
    bool IsLeader { get; }

    /// <summary>Completes when the put is committed and applied locally.</summary>
    ValueTask PutAsync(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value);

    /// <summary>Performs a linearizable read of one key.</summary>
    ValueTask GetAsync(ReadOnlyMemory<byte> key);
}
