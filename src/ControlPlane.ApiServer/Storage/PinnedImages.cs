using System.Buffers.Text;
using System.IO.Compression;
using System.Runtime.CompilerServices;
using System.Text;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Store;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Storage;

/// <summary>Finds the image digests that a namespace's objects of any kind mention after an <c>@</c>.</summary>
internal static class PinnedImages
{
    private const int DigestLength = 71;

    // A release compresses about tenfold and is stored in at most 1 MiB. The limit stops a decompression bomb.
    private const int ReleaseBytesMax = 32 << 20;

    // Decoding is expensive, and a record never changes.
    private static readonly ConditionalWeakTable<Record, List<string>> Decoded = [];

    /// <summary>Maps each digest to one object that mentions it, as <c>KIND/NAME</c>.</summary>
    public static Dictionary<string, string> In(StoreView view, ResourceRegistry kinds, string @namespace)
    {
        var pinned = new Dictionary<string, string>();
        foreach (var resource in kinds.All
            .Where(kind => kind is { IsNamespaced: true } and not { Custom: null, Plural: "events" }))
        {
            var prefix = ObjectKeys.Prefix(resource, @namespace);
            foreach (var record in view.Range(prefix, ObjectKeys.EndOf(prefix)))
            {
                foreach (var digest in DigestsIn(record.Value.Span).Concat(EncodedDigestsIn(resource, record)))
                {
                    if (pinned.ContainsKey(digest)) continue;
                    var name = JsonSearch.TextOf(JsonSearch.Find(record.Value.Span, "metadata"u8, "name"u8));
                    pinned[digest] = $"{resource.Kind.Kind.ToLowerInvariant()}/{name}";
                }
            }
        }

        return pinned;
    }

    private static List<string> DigestsIn(ReadOnlySpan<byte> rest)
    {
        List<string> digests = [];
        while (rest.IndexOf("@sha256:"u8) is >= 0 and var at)
        {
            rest = rest[(at + 1)..];
            digests.Add(Encoding.ASCII.GetString(rest[..Math.Min(DigestLength, rest.Length)]));
        }

        return digests;
    }

    private static List<string> EncodedDigestsIn(ResourceDescriptor resource, Record record)
    {
        var isSecret = resource == Secret.Resource;
        var isRelease = resource == ConfigMap.Resource && record.Value.Span.IndexOf("\"H4sI"u8) >= 0;
        return isSecret || isRelease ? Decoded.GetValue(record, stored => Decode(stored, isSecret)) : [];
    }

    private static List<string> Decode(Record record, bool isSecret)
    {
        List<string> digests = [];
        foreach (var (key, value) in StoredObjects.ToDocument(record).Object("data") ?? [])
        {
            var bytes = Encoding.UTF8.GetBytes(value.Text());
            if (isSecret) bytes = FromBase64(bytes);
            digests.AddRange(DigestsIn(bytes));

            // Helm stores each revision's manifests under this key, as gzip in base64.
            if (key == "release" && bytes.AsSpan().StartsWith("H4sI"u8))
            {
                digests.AddRange(DigestsIn(Decompress(FromBase64(bytes))));
            }
        }

        return digests;
    }

    // Invalid input yields its valid start.
    private static byte[] FromBase64(byte[] text)
    {
        var bytes = new byte[Base64.GetMaxDecodedFromUtf8Length(text.Length)];
        Base64.DecodeFromUtf8(text, bytes, out _, out var count);
        return bytes[..count];
    }

    private static byte[] Decompress(byte[] compressed)
    {
        using var gzip = new GZipStream(new MemoryStream(compressed), CompressionMode.Decompress);
        using var content = new MemoryStream();
        var buffer = new byte[1 << 16];
        try
        {
            while (content.Length < ReleaseBytesMax && gzip.Read(buffer) is > 0 and var count)
            {
                content.Write(buffer, 0, count);
            }
        }
        catch (InvalidDataException)
        {
            // Not a release, or one that Helm cannot read either.
            return [];
        }

        return content.ToArray();
    }
}
