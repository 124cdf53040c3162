using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Backends;
using ControlPlane.Store;

namespace ControlPlane.ApiServer.Conversion;

/// <summary>
/// Converts custom objects between versions by calling their CRD's webhook. An object that already has the requested
/// version needs no call. Thread-safe.
/// </summary>
internal sealed class ConversionWebhooks(BackendClient backends)
{
    // Keeps a request and its response well below the backend client's size limit.
    private const int BatchBytesMax = 2 * 1024 * 1024;
    private const long CacheBytesMax = 32 * 1024 * 1024;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    // Converted revisions, so that an event costs one call and not one per watcher. Emptied when it is full.
    private readonly ConcurrentDictionary<CacheKey, Record> _cache = new();
    private long _cacheBytes;

    public static bool Apply(ResourceDescriptor resource) => CustomKind.Of(resource)?.ConversionWebhook is not null;

    /// <summary>Returns whether stored bytes have a resource's version.</summary>
    public static bool HasVersion(Record stored, ResourceDescriptor resource) =>
        JsonSearch.TextOf(JsonSearch.Find(stored.Value.Span, "apiVersion"u8)) == resource.Kind.ApiVersion;

    /// <summary>Returns a stored record in another version, or null if that takes a call.</summary>
    public Record? TryConvert(Record stored, ResourceDescriptor target) => HasVersion(stored, target)
        ? Finish(stored, Parse(stored), target)
        : _cache.GetValueOrDefault(KeyOf(stored, target));

    /// <summary>Returns stored records in another version, pruned and defaulted by its schema.</summary>
    /// <exception cref="ApiException">500 if the webhook fails.</exception>
    public async Task<Record[]> ConvertAsync(
        IReadOnlyList<Record> stored, ResourceDescriptor target, CancellationToken cancellationToken)
    {
        var results = stored.Select(record => TryConvert(record, target)).ToArray();
        var missing = new Queue<int>(Enumerable.Range(0, results.Length).Where(i => results[i] is null));
        while (missing.Count > 0)
        {
            var batch = new List<int>();
            for (var size = 0; size < BatchBytesMax && missing.TryDequeue(out var i); size += stored[i].Value.Length)
            {
                batch.Add(i);
            }

            var converted = await CallAsync(
                [.. batch.Select(i => InOwnVersion(stored[i], target))], target, cancellationToken);
            foreach (var (i, document) in batch.Zip(converted))
            {
                results[i] = Remember(KeyOf(stored[i], target), Finish(stored[i], document, target));
            }
        }

        return results!;
    }

    /// <summary>Returns a new object in another version, pruned and defaulted by its schema.</summary>
    /// <exception cref="ApiException">500 if the webhook fails.</exception>
    public async Task<JsonObject> ConvertAsync(
        JsonObject document, ResourceDescriptor target, CancellationToken cancellationToken) =>
        Normalize((await CallAsync([document], target, cancellationToken))[0], target);

    private async Task<List<JsonObject>> CallAsync(
        List<JsonObject> objects, ResourceDescriptor target, CancellationToken cancellationToken)
    {
        var webhook = JsonNode.Parse(CustomKind.Of(target)!.ConversionWebhook!);
        var version = webhook.Texts("conversionReviewVersions").FirstOrDefault(one => one is "v1" or "v1beta1", "v1");
        var uid = Guid.NewGuid().ToString();
        var review = new JsonObject
        {
            ["kind"] = "ConversionReview",
            ["apiVersion"] = $"apiextensions.k8s.io/{version}",
            ["request"] = new JsonObject
            {
                ["uid"] = uid,
                ["desiredAPIVersion"] = target.Kind.ApiVersion,
                ["objects"] = new JsonArray([.. objects.Select(one => one.DeepClone())]),
            },
        };
        try
        {
            var body = await backends.PostAsync(BackendAddress.Of(webhook.Object("clientConfig")),
                JsonBytes.Of(review), Timeout, cancellationToken);
            return ReadResponse(DocumentReader.Parse(body, []).Object("response"), uid, objects, target);
        }
        catch (Exception failure) when (failure is BackendException or ApiException or InvalidDataException)
        {
            throw ApiErrors.Internal($"conversion webhook for {objects[0].Text("apiVersion")}, Kind={target.Kind.Kind} "
                + $"failed: {failure.Message}; check spec.conversion of the CRD {target.QualifiedName}");
        }
    }

    private static List<JsonObject> ReadResponse(
        JsonObject? response, string uid, List<JsonObject> sent, ResourceDescriptor target)
    {
        if (response.Text("uid") != uid) throw new InvalidDataException($"expected response.uid=\"{uid}\"");
        if (response.Text("result", "status") != "Success")
        {
            throw new InvalidDataException(
                response.TextOrNull("result", "message") ?? "response.result.status is not \"Success\"");
        }

        var converted = response.Items("convertedObjects").ToList();
        if (converted.Count != sent.Count)
        {
            throw new InvalidDataException($"returned {converted.Count} objects, expected {sent.Count}");
        }

        foreach (var (before, after) in sent.Zip(converted))
        {
            Expect(after, target.Kind.ApiVersion, "apiVersion");
            Expect(after, target.Kind.Kind, "kind");
            foreach (var field in (string[])["name", "namespace", "uid"])
            {
                Expect(after, before.Text("metadata", field), "metadata", field);
            }

            RequireValidLabels(after.Metadata());
            after["metadata"] = WithLabelsOf(after, before.Metadata());
        }

        return converted;

        static void Expect(JsonObject document, string value, params string[] path)
        {
            if (document.Text(path) == value) return;
            throw new InvalidDataException(
                $"returned an object with {string.Join('.', path)} \"{document.Text(path)}\", expected \"{value}\"");
        }
    }

    /// <summary>Copies metadata, with the only fields that a conversion may change taken from its result.</summary>
    public static JsonObject WithLabelsOf(JsonObject converted, JsonObject metadata)
    {
        var copy = (JsonObject)metadata.DeepClone();
        copy.Restore("labels", converted.Metadata());
        copy.Restore("annotations", converted.Metadata());
        return copy;
    }

    private static void RequireValidLabels(JsonObject metadata)
    {
        foreach (var field in (string[])["labels", "annotations"])
        {
            if (metadata[field] is null || (metadata[field] is JsonObject map
                && map.All(entry => entry.Value?.GetValueKind() == JsonValueKind.String))) continue;
            throw new InvalidDataException($"returned an object whose metadata.{field} is not a map of strings");
        }
    }

    private static JsonObject Normalize(JsonObject document, ResourceDescriptor target)
    {
        CustomKind.Of(target)!.Prune(document);
        CustomKind.Of(target)!.FillIn(document);
        return document;
    }

    // The schema of the object's version may have changed since it was stored.
    private static JsonObject InOwnVersion(Record stored, ResourceDescriptor anyVersion)
    {
        var document = Parse(stored);
        return CustomKind.Of(anyVersion)!.FindVersion(document.Text("apiVersion")) is { } own
            ? Normalize(document, own) : document;
    }

    private static Record Finish(Record stored, JsonObject document, ResourceDescriptor target) =>
        stored with { Value = StoredForm.Encode(Normalize(document, target)) };

    private static JsonObject Parse(Record stored) => (JsonObject)JsonNode.Parse(stored.Value.Span)!;

    private static CacheKey KeyOf(Record stored, ResourceDescriptor target) => new(
        Encoding.UTF8.GetString(stored.Key.Span), stored.Modified, target.Version, CustomKind.Of(target)!.Fingerprint);

    private Record Remember(CacheKey key, Record converted)
    {
        if (Interlocked.Add(ref _cacheBytes, converted.Value.Length) > CacheBytesMax)
        {
            _cache.Clear();
            Volatile.Write(ref _cacheBytes, converted.Value.Length);
        }

        return _cache[key] = converted;
    }

    private readonly record struct CacheKey(string Key, Revision Revision, string Version, string Definition);
}
