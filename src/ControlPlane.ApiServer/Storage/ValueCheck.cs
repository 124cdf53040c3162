using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Store;
using ControlPlane.Store.States;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Tells objects from values that are none. This server writes only whole objects in one spelling; the etcd
/// port takes any bytes. A value that is no object counts as absent, and the log names its key. Safe from any
/// thread.</summary>
internal sealed partial class ValueCheck(ILogger logger)
{
    // Reading a value to its end costs some microseconds, and a list has thousands: those found whole are remembered,
    // by key and revision. 512 KB.
    private const int RememberedCount = 1 << 16;

    // Values that this server has proposed lately, by key and checksum: more than wait for their commit at a time.
    private const int WrittenCount = 1 << 13;

    // Damaged values that the log has named; more than this, and some are named again.
    private const int NamedCountMax = 1_000;

    private readonly ulong[] _whole = new ulong[RememberedCount];
    private readonly ulong[] _written = new ulong[WrittenCount];
    private readonly ConcurrentDictionary<ResourceDescriptor, byte[]> _heads = new();
    private readonly ConcurrentDictionary<string, Revision> _named = new(StringComparer.Ordinal);

    /// <summary>The record of an object, its value in the stored form; null when the value is no object of this
    /// kind.</summary>
    public Record? Check(ResourceDescriptor resource, Record record)
    {
        if (Spellings.IsOther(resource))
        {
            return Check(Spellings.StoredAs(resource), record) is { } stored
                ? stored with { Value = Spellings.Respell(stored.Value.Span, resource) }
                : null;
        }

        return CustomKind.Of(resource) is { } custom && custom.MayPredateSchema(record.Modified.Value)
            ? Complete(Find(resource, record), custom)
            : Find(resource, record);
    }

    /// <summary>Notes a value that this server has encoded, so that it need not be parsed when it is stored.</summary>
    public void NoteWritten(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var print = PrintOf(key, SharedTexts.HashOf(value));
        Volatile.Write(ref _written[(print >> 32) % WrittenCount], print);
    }

    // The checksum guards against accidents. A client that could forge it has the etcd port, and may delete anything.
    private bool WasWrittenHere(Record record)
    {
        var print = PrintOf(record.Key.Span, SharedTexts.HashOf(record.Value.Span));
        return Volatile.Read(ref _written[(print >> 32) % WrittenCount]) == print;
    }

    private static Record? Complete(Record? record, CustomKind custom)
    {
        if (record is null) return null;
        var document = StoredObjects.ToDocument(record);
        var hasDefaults = custom.MayLackDefaults(record.Modified.Value);
        if (!custom.Prune(document) && !hasDefaults) return record;
        if (hasDefaults) custom.FillIn(document);
        return record with { Value = StoredForm.Encode(document) };
    }

    private Record? Find(ResourceDescriptor resource, Record record)
    {
        var print = PrintOf(record.Key.Span, record.Modified.Value);
        ref var remembered = ref _whole[(print >> 32) % RememberedCount];
        if (Volatile.Read(ref remembered) == print) return record;
        var head = _heads.GetOrAdd(resource, static one => StoredForm.HeadOf(one.Kind.ApiVersion, one.Kind.Kind));
        if (ObjectKeys.IsOf(resource, record.Key.Span))
        {
            if (record.Value.Span.StartsWith(head) && (WasWrittenHere(record) || IsWhole(record.Value.Span)))
            {
                Volatile.Write(ref remembered, print);
                return record;
            }

            if (Respell(resource, record.Value.Span) is { } value) return record with { Value = value };
        }

        Name(record);
        return null;
    }

    /// <summary>All objects of a kind in a namespace, as typed views; values that are no objects are left out. Costs
    /// next to nothing while the whole cluster has none.</summary>
    public IEnumerable<(Record Record, T Object)> All<T>(StoreView view, string? @namespace)
        where T : class, IResource<T> =>
        view.HasAny(KeysOf<T>.Start, KeysOf<T>.End) ? Read<T>(view, @namespace) : [];

    private IEnumerable<(Record Record, T Object)> Read<T>(StoreView view, string? @namespace)
        where T : class, IResource<T>
    {
        var start = ObjectKeys.Prefix(T.Resource, @namespace);
        foreach (var found in view.Range(start, ObjectKeys.EndOf(start)))
        {
            if (Check(T.Resource, found) is not { } record) continue;
            yield return (record, StoredObjects.ToObject(T.Resource, record).As<T>());
        }
    }

    // The range of a whole kind, made once.
    private static class KeysOf<T> where T : class, IResource<T>
    {
        public static readonly byte[] Start = ObjectKeys.Prefix(T.Resource, null);
        public static readonly byte[] End = ObjectKeys.EndOf(Start);
    }

    private static bool IsWhole(ReadOnlySpan<byte> value)
    {
        var reader = new Utf8JsonReader(value);
        try
        {
            reader.Read();
            reader.Skip();
            // Reads over white space; anything else throws.
            return !reader.Read();
        }
        catch (JsonException)
        {
            return false;
        }
    }

    // An object in another program's spelling: other order, or white space.
    private static byte[]? Respell(ResourceDescriptor resource, ReadOnlySpan<byte> value)
    {
        try
        {
            if (JsonNode.Parse(value) is not JsonObject document || document["metadata"] is not JsonObject
                || document["kind"]?.ToString() != resource.Kind.Kind)
            {
                return null;
            }

            if (document["apiVersion"]?.ToString() == resource.Kind.ApiVersion) return StoredForm.Encode(document);
            // Stored before the definition named another version for it.
            return CustomKind.Of(resource)?.Convert(document) is { } converted ? StoredForm.Encode(converted) : null;
        }
        catch (Exception exception) when (exception is JsonException or ArgumentException or InvalidOperationException)
        {
            // No JSON, a key set twice, or text that is not UTF-8.
            return null;
        }
    }

    private void Name(Record record)
    {
        var key = Encoding.UTF8.GetString(record.Key.Span);
        if (_named.TryGetValue(key, out var revision) && revision == record.Modified) return;
        if (_named.Count >= NamedCountMax) _named.Clear();
        _named[key] = record.Modified;
        LogDamaged(logger, key, record.Modified.Value);
    }

    // Never 0, which is what an empty slot holds. The hash differs from process to process, so no client can choose a
    // key that is taken for another.
    private static ulong PrintOf(ReadOnlySpan<byte> key, long number)
    {
        var hash = new HashCode();
        hash.AddBytes(key);
        return (((ulong)(uint)hash.ToHashCode() << 32) ^ ((ulong)number * 0x9E3779B97F4A7C15)) | 1;
    }

    [LoggerMessage(Level = LogLevel.Error, Message = "The value of key {Key} (revision {Revision}) is no object of its"
        + " kind and is left out everywhere; delete it, or put a whole one through the etcd port")]
    private static partial void LogDamaged(ILogger logger, string key, long revision);
}
