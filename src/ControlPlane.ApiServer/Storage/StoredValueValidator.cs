using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Store;
using ControlPlane.Store.States;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Storage;

/// <summary>
/// Validates stored values. This server writes only canonical objects, but the etcd endpoint accepts arbitrary bytes. A
/// value that is not a valid object is treated as absent, and its key is logged. Thread-safe.
/// </summary>
internal sealed partial class StoredValueValidator(ILogger logger)
{
    // Scanning a value takes microseconds and a list has thousands, so cache the valid ones by key and revision (512
    // KB).
    private const int ValidCacheSize = 1 << 16;

    // Recently proposed values, by key and checksum. Larger than the number of writes in flight.
    private const int WrittenCount = 1 << 13;

    // The number of corrupt keys remembered as logged. Beyond that, some are logged again.
    private const int LoggedCountMax = 1_000;

    private readonly ulong[] _valid = new ulong[ValidCacheSize];
    private readonly ulong[] _written = new ulong[WrittenCount];

    // Weak, because a custom resource's descriptor holds its schema.
    private readonly ConditionalWeakTable<ResourceDescriptor, byte[]> _heads = [];
    private readonly ConcurrentDictionary<string, Revision> _logged = new(StringComparer.Ordinal);

    /// <summary>
    /// Returns the record with its value in canonical form, or null if the value is not an object of this resource.
    /// </summary>
    public Record? Check(ResourceDescriptor resource, Record record)
    {
        if (CustomKind.Of(resource) is { } custom) return CheckCustom(resource, custom, record);
        if (!VersionConversion.NeedsConversion(resource)) return Find(resource, record);
        return Find(VersionConversion.StoredAs(resource), record) is { } stored
            ? stored with { Value = VersionConversion.Convert(stored.Value.Span, resource) }
            : null;
    }

    /// <summary>
    /// Records a value that this server encoded, so that it need not be validated once it is committed.
    /// </summary>
    public void NoteWritten(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var fingerprint = FingerprintOf(key, SharedTexts.HashOf(value));
        Volatile.Write(ref _written[(fingerprint >> 32) % WrittenCount], fingerprint);
    }

    // The checksum only guards against accidents. A client that could forge it has etcd access and can delete anything.
    private bool WasWrittenHere(Record record)
    {
        var fingerprint = FingerprintOf(record.Key.Span, SharedTexts.HashOf(record.Value.Span));
        return Volatile.Read(ref _written[(fingerprint >> 32) % WrittenCount]) == fingerprint;
    }

    // An object stays in the version in which it was last written, which need not be the current storage version.
    private Record? CheckCustom(ResourceDescriptor resource, CustomKind custom, Record record)
    {
        var own = record.Value.Span.StartsWith(HeadOf(resource)) ? resource
            : custom.FindVersion(ApiVersionOf(record.Value.Span)) ?? custom.StoredAs;
        var stored = Find(own, record);
        if (custom.MayPredateSchema(record.Modified.Value)) stored = ApplySchema(stored, CustomKind.Of(own)!);
        return stored is null || own.Version == resource.Version ? stored
            : stored with { Value = StoredForm.Encode(custom.Convert(StoredObjects.ToDocument(stored))) };
    }

    // Returns "" unless the value is in canonical form.
    private static string ApiVersionOf(ReadOnlySpan<byte> value)
    {
        var prefix = "{\"apiVersion\":\""u8;
        return value.StartsWith(prefix) && value[prefix.Length..].IndexOf((byte)'"') is >= 0 and var length
            ? Encoding.UTF8.GetString(value.Slice(prefix.Length, length))
            : "";
    }

    private byte[] HeadOf(ResourceDescriptor resource) =>
        _heads.GetValue(resource, static one => StoredForm.HeadOf(one.Kind.ApiVersion, one.Kind.Kind));

    private static Record? ApplySchema(Record? record, CustomKind custom)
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
        var fingerprint = FingerprintOf(record.Key.Span, record.Modified.Value);
        ref var remembered = ref _valid[(fingerprint >> 32) % ValidCacheSize];
        var isKnown = Volatile.Read(ref remembered) == fingerprint;
        // A custom object may have been valid in a version that has since been removed.
        if (isKnown && resource.Custom is null) return record;
        if (ObjectKeys.IsOf(resource, record.Key.Span))
        {
            if (record.Value.Span.StartsWith(HeadOf(resource))
                && (isKnown || WasWrittenHere(record) || IsValidJson(record.Value.Span)))
            {
                Volatile.Write(ref remembered, fingerprint);
                return record;
            }

            if (Canonicalize(resource, record.Value.Span) is { } value) return record with { Value = value };
        }

        LogOnce(record);
        return null;
    }

    /// <summary>
    /// Returns the valid objects of a kind in a namespace as typed views. Nearly free if the cluster has none.
    /// </summary>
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

    // Caches the key range of a resource.
    private static class KeysOf<T> where T : class, IResource<T>
    {
        public static readonly byte[] Start = ObjectKeys.Prefix(T.Resource, null);
        public static readonly byte[] End = ObjectKeys.EndOf(Start);
    }

    private static bool IsValidJson(ReadOnlySpan<byte> value)
    {
        var reader = new Utf8JsonReader(value);
        try
        {
            reader.Read();
            reader.Skip();
            // Skips trailing whitespace and throws on anything else.
            return !reader.Read();
        }
        catch (JsonException)
        {
            return false;
        }
    }

    // Canonicalizes an object that another program wrote with different field order or whitespace.
    private static byte[]? Canonicalize(ResourceDescriptor resource, ReadOnlySpan<byte> value)
    {
        try
        {
            if (JsonNode.Parse(value) is not JsonObject document || document["metadata"] is not JsonObject
                || document["kind"]?.ToString() != resource.Kind.Kind)
            {
                return null;
            }

            if (document["apiVersion"]?.ToString() == resource.Kind.ApiVersion) return StoredForm.Encode(document);
            // Stored in a version that the CRD no longer lists.
            return CustomKind.Of(resource)?.Convert(document) is { } converted ? StoredForm.Encode(converted) : null;
        }
        catch (Exception exception) when (exception is JsonException or ArgumentException or InvalidOperationException)
        {
            // Invalid JSON, a duplicate key, or invalid UTF-8.
            return null;
        }
    }

    private void LogOnce(Record record)
    {
        var key = Encoding.UTF8.GetString(record.Key.Span);
        if (_logged.TryGetValue(key, out var revision) && revision == record.Modified) return;
        if (_logged.Count >= LoggedCountMax) _logged.Clear();
        _logged[key] = record.Modified;
        LogDamaged(logger, key, record.Modified.Value);
    }

    // Never 0, which marks an empty slot. The hash is seeded per process, so clients cannot construct collisions.
    private static ulong FingerprintOf(ReadOnlySpan<byte> key, long number)
    {
        var hash = new HashCode();
        hash.AddBytes(key);
        return (((ulong)(uint)hash.ToHashCode() << 32) ^ ((ulong)number * 0x9E3779B97F4A7C15)) | 1;
    }

    [LoggerMessage(Level = LogLevel.Error, Message = "The value of key {Key} (revision {Revision}) is not a valid"
        + " object and is ignored; delete it, or overwrite it through the etcd port")]
    private static partial void LogDamaged(ILogger logger, string key, long revision);
}
