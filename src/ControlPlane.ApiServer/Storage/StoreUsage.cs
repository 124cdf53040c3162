using System.Runtime.InteropServices;
using ControlPlane.Store;
using ControlPlane.Store.States;
using ControlPlane.Store.Watches;

namespace ControlPlane.ApiServer.Storage;

/// <summary>
/// How much of the quota each namespace uses, by kind. It catches up with the store when it is used, so it costs
/// nothing in between. Not thread-safe.
/// </summary>
internal sealed class StoreUsage
{
    /// <summary>The least that an object counts. The caches keep about this much for it, however small it is.</summary>
    public const int ObjectBytesMin = 2048;

    // What the store adds to each key and value.
    private const int RecordOverheadBytes = 144;

    private const int ChangesPerRead = 1024;

    // Reading a change, possibly from disk, takes about as long as counting this many records.
    private const int RecordsPerChange = 16;

    private readonly Dictionary<string, NamespaceUsage> _namespaces = new(StringComparer.Ordinal);
    private long _revision = -1;
    private long _liveBytes;

    // What small objects count beyond their size.
    private long _paddingBytes;

    public long TotalBytes => _liveBytes + _paddingBytes;

    public IReadOnlyDictionary<string, NamespaceUsage> Namespaces => _namespaces;

    /// <summary>Returns an upper bound of <see cref="TotalBytes"/>, in constant time.</summary>
    public static long TotalBytesMax(StoreView view) => TotalBytesMax(view.LiveBytes, view.KeyCount);

    /// <inheritdoc cref="TotalBytesMax(StoreView)"/>
    public static long TotalBytesMax(long liveBytes, long keyCount) => liveBytes + (keyCount * ObjectBytesMin);

    /// <summary>Returns what an API object counts.</summary>
    public static long ChargeOf(int keyLength, int valueLength) =>
        Math.Max(ObjectBytesMin, keyLength + valueLength + RecordOverheadBytes);

    /// <summary>Returns what an API object counts, or 0 for null.</summary>
    public static long ChargeOf(Record? record) =>
        record is null ? 0 : ChargeOf(record.Key.Length, record.Value.Length);

    /// <summary>Returns the namespace of an object's key, or null for any other key.</summary>
    public static string? NamespaceOf(ReadOnlySpan<byte> key)
    {
        if (!key.StartsWith("/registry/"u8) || key.Count((byte)'/') != 5) return null;
        var path = key[..key.LastIndexOf((byte)'/')];
        var @namespace = path[(path.LastIndexOf((byte)'/') + 1)..];
        return key.StartsWith("/registry/controlplane.dev/key_records/"u8) ? null : SharedTexts.Of(@namespace);
    }

    /// <summary>Catches up with a view. Does nothing for an older one.</summary>
    public void Advance(StoreView view)
    {
        if (view.Revision.Value < _revision) return;
        _liveBytes = view.LiveBytes;
        while (_revision < view.Revision.Value)
        {
            var isFarBehind = _revision < 0 || (view.Revision.Value - _revision) * RecordsPerChange > view.KeyCount;
            if (isFarBehind || view.ReadChanges(new(_revision), ChangesPerRead) is not ChangesOutcome.Read read)
            {
                Recount(view);
                return;
            }

            foreach (var change in read.Changes)
            {
                if (change.Current is { } current) Add(current, 1);
                if (change.Previous is { } previous) Add(previous, -1);
            }

            _revision = read.Through.Value;
        }
    }

    private void Recount(StoreView view)
    {
        _namespaces.Clear();
        _paddingBytes = 0;
        var prefix = "/registry/"u8.ToArray();
        foreach (var record in view.Range(prefix, ObjectKeys.EndOf(prefix))) Add(record, 1);
        _revision = view.Revision.Value;
    }

    private void Add(Record record, int sign)
    {
        var key = record.Key.Span;
        if (ObjectKeys.FeedNameOf(key) is not { } kind) return;
        var bytes = ChargeOf(record);
        _paddingBytes += sign * (bytes - key.Length - record.Value.Length - RecordOverheadBytes);
        if (NamespaceOf(key) is not { } @namespace) return;
        var usage = CollectionsMarshal.GetValueRefOrAddDefault(_namespaces, @namespace, out _) ??= new();
        usage.Add(kind, sign * bytes);
        if (usage.Bytes == 0) _namespaces.Remove(@namespace);
    }

    internal sealed class NamespaceUsage
    {
        private readonly Dictionary<string, long> _kinds = new(StringComparer.Ordinal);

        public long Bytes { get; private set; }

        /// <summary>The bytes by <see cref="ObjectKeys.FeedName"/>. Never empty.</summary>
        public IReadOnlyDictionary<string, long> Kinds => _kinds;

        public void Add(string kind, long bytes)
        {
            Bytes += bytes;
            if ((CollectionsMarshal.GetValueRefOrAddDefault(_kinds, kind, out _) += bytes) == 0) _kinds.Remove(kind);
        }
    }
}
