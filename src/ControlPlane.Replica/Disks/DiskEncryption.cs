using System.Buffers.Binary;
using ControlPlane.Raft.Entries;
using ControlPlane.Raft.Membership;
using ControlPlane.Store;

namespace ControlPlane.Replica.Disks;

/// <summary>
/// Encrypts and decrypts what one member stores, and counts the Secrets that reach its disk without the active key.
/// Thread-safe.
/// </summary>
internal sealed class DiskEncryption(StoreEncryption keys)
{
    private volatile bool _isAllowed;
    private long _staleCount;

    public StoreEncryption Keys => keys;

    /// <summary>Whether the disk has a version floor at which binaries without encryption refuse to open it.</summary>
    public bool IsAllowed => _isAllowed;

    /// <summary>Increases whenever a Secret is written or found in plaintext or with an inactive key.</summary>
    public long StaleCount => Interlocked.Read(ref _staleCount);

    /// <summary>Call this for each configuration on the disk.</summary>
    public void Observe(Configuration? configuration)
    {
        if (configuration?.VersionFloor >= VersionLevel.Encryption) _isAllowed = true;
    }

    /// <summary>Returns an entry's payload as it is written. An entry that names a Secret is sealed whole.</summary>
    public ReadOnlyMemory<byte> Seal(Entry entry, ReadOnlyMemory<byte> payload)
    {
        Observe(entry.Configuration);
        // Without the first slash, the vectorized search finds fewer false candidates.
        if (entry.Kind != EntryKind.Command || payload.Span.IndexOf(StoreEncryption.Prefix[1..]) < 0) return payload;
        if (_isAllowed && keys.Active is { } key) return key.Seal(payload.Span, ContextOf(entry.Index.Value));
        Interlocked.Increment(ref _staleCount);
        return payload;
    }

    /// <exception cref="UnusableDataDirectoryException">The key is missing.</exception>
    public ReadOnlyMemory<byte> Open(ulong index, ReadOnlyMemory<byte> payload) =>
        EncryptionKey.IdIn(payload.Span) is { } id ? keys.Find(id).Open(payload.Span, ContextOf(index)) : payload;

    /// <summary>Decrypts a Secret of a snapshot that has the given configuration.</summary>
    /// <exception cref="UnusableDataDirectoryException">The key is missing.</exception>
    public Record Open(Record secret, Configuration configuration)
    {
        var id = configuration.VersionFloor >= VersionLevel.Encryption ? EncryptionKey.IdIn(secret.Value.Span) : null;
        if (id is null || id != keys.Active?.Id) Interlocked.Increment(ref _staleCount);
        return id is null ? secret : secret with { Value = keys.Find(id).Open(secret.Value.Span, secret.Key.Span) };
    }

    private static byte[] ContextOf(ulong index)
    {
        var context = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(context, index);
        return context;
    }
}
