using System.Security.Cryptography;

namespace ControlPlane.ApiServer.Images;

/// <summary>A blob being written. Disposing it discards what was not committed. Not thread-safe.</summary>
internal sealed class BlobWriter : IDisposable
{
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(1);

    private readonly BlobStore _store;
    private readonly string _path;
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private long _chargedBytes;

    public BlobWriter(BlobStore store, string namespaceUid, string path)
    {
        _store = store;
        NamespaceUid = namespaceUid;
        _path = path;
        store.Charge(namespaceUid, _chargedBytes = BlobStore.FileOverheadBytes);
    }

    public string NamespaceUid { get; }

    public bool IsUpload { get; init; }

    public long Length { get; private set; }

    /// <summary>Whether the last append failed in reading its source. It can resume at <see cref="Length"/>.</summary>
    public bool IsInterrupted { get; private set; }

    /// <summary>Appends a stream. After an exception, dispose the writer unless <see cref="IsInterrupted"/>.</summary>
    /// <param name="expectedBytes">The stream's length if it is known, to fail before reading it.</param>
    /// <exception cref="DistributionException">The quota is exceeded.</exception>
    public async Task AppendAsync(Stream source, long? expectedBytes, CancellationToken cancellationToken)
    {
        IsInterrupted = false;
        _store.RequireSpace(NamespaceUid, expectedBytes ?? 0, IsUpload);
        using var idle = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await using var file = new FileStream(_path, FileMode.Append, FileAccess.Write, FileShare.Read, 0);
        var buffer = new byte[1 << 16];
        while (true)
        {
            idle.CancelAfter(IdleTimeout);
            IsInterrupted = true;
            var count = await source.ReadAtLeastAsync(buffer, buffer.Length, throwOnEndOfStream: false, idle.Token);
            IsInterrupted = false;
            if (count == 0) break;
            _store.Charge(NamespaceUid, count, IsUpload);
            _chargedBytes += count;
            Length += count;
            _hash.AppendData(buffer, 0, count);
            await file.WriteAsync(buffer.AsMemory(0, count), CancellationToken.None);

            // On ext4, the Raft log's fsync can wait for other files' dirty pages, so keep those few.
            if (Length % (8 << 20) < count) file.Flush(flushToDisk: true);
        }
    }

    /// <summary>Makes the blob durable on this server.</summary>
    /// <exception cref="DistributionException">The content has another digest.</exception>
    public void Commit(BlobId expected)
    {
        var actual = new BlobId(NamespaceUid, Convert.ToHexStringLower(_hash.GetCurrentHash()));
        if (actual != expected)
        {
            throw new DistributionException(400, "DIGEST_INVALID",
                $"the content has the digest {actual.Digest}, not {expected.Digest}; upload it again");
        }

        if (_store.TryPublish(_path, actual)) _chargedBytes = 0;
    }

    public void Dispose()
    {
        File.Delete(_path);
        _store.Release(NamespaceUid, _chargedBytes);
        _chargedBytes = 0;
        _hash.Dispose();
    }
}
