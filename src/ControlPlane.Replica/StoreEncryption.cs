namespace ControlPlane.Replica;

/// <summary>
/// The keys with which a member encrypts Secrets in its log and snapshots (ADR 110). Thread-safe.
/// </summary>
/// <param name="source">The key file, for error messages.</param>
public sealed class StoreEncryption(string source = "the key file")
{
    private volatile IReadOnlyList<EncryptionKey> _keys = [];
    private volatile EncryptionKey? _active;

    /// <summary>The key that encrypts, or null if encryption is off.</summary>
    public EncryptionKey? Active => _active;

    /// <summary>The keys that decrypt, including <see cref="Active"/>.</summary>
    public IReadOnlyList<EncryptionKey> Keys => _keys;

    /// <summary>The prefix of the store keys whose values are encrypted.</summary>
    internal static ReadOnlySpan<byte> Prefix => "/registry/core/secrets/"u8;

    /// <exception cref="UnusableDataDirectoryException">No key has the active ID.</exception>
    public void Replace(IReadOnlyList<EncryptionKey> keys, string? activeId)
    {
        _keys = keys;
        _active = activeId is null ? null : Find(activeId);
    }

    /// <exception cref="UnusableDataDirectoryException">The key is missing.</exception>
    internal EncryptionKey Find(string id) => _keys.FirstOrDefault(key => key.Id == id)
        ?? throw new UnusableDataDirectoryException(
            $"Secrets are encrypted with key {id}, which is not in {source}. Copy that file from another server or a "
            + "backup, or specify its location with --encryption-key-file, and start again. No data was changed.");
}
