namespace ControlPlane.Store;

/// <summary>A change to one key in one revision of a mirrored store.</summary>
/// <param name="Key">The key.</param>
/// <param name="Current">The record in the mirrored store, or null if the key was deleted.</param>
public readonly record struct AdoptedChange(ReadOnlyMemory<byte> Key, Record? Current);
