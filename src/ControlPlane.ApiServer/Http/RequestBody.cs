using System.Buffers;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Formats;
using ControlPlane.ApiServer.Limits;
using ControlPlane.ApiServer.Transport;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Reads size-limited request bodies in JSON, YAML or Kubernetes protobuf. A large body first waits for a memory seat
/// and then for a CPU seat.
/// </summary>
internal sealed class RequestBody(IYamlCodec? yaml, RequestLimits limits)
{
    /// <summary>3 MiB, as in Kubernetes.</summary>
    public const int SizeMax = 3 * 1024 * 1024;

    /// <summary>
    /// An oversized body is drained up to this size before it is rejected. Otherwise a client that is still sending
    /// would see a connection reset instead of the error.
    /// </summary>
    public const int DrainedSizeMax = 16 * 1024 * 1024;

    private const int RepeatedKeysShownMax = 10;

    private const string Protobuf = "application/vnd.kubernetes.protobuf";

    // Almost all objects are smaller. Validating a document of this size takes a few milliseconds.
    private const int LargeSize = 256 * 1024;

    /// <summary>Returns the body's media type in lower case, without parameters. Defaults to JSON.</summary>
    public static string MediaTypeOf(HttpRequest request)
    {
        var type = request.ContentType ?? "";
        var semicolon = type.IndexOf(';');
        if (semicolon >= 0) type = type[..semicolon];
        return type.Length == 0 ? "application/json" : type.Trim().ToLowerInvariant();
    }

    /// <summary>Reads the body as a document.</summary>
    /// <param name="kind">The expected kind, for error messages.</param>
    /// <exception cref="ApiException">
    /// 400 if it is malformed, 413 if it is too large, 415 for an unsupported media type.
    /// </exception>
    public Task<Body<JsonObject>> ReadDocumentAsync(
        HttpRequest request, string kind, CancellationToken cancellationToken)
    {
        var media = MediaTypeOf(request);
        if (media is not ("application/json" or Protobuf) && !(IsYaml(media) && yaml is not null))
        {
            throw ApiErrors.UnsupportedMediaType("the body of the request was in an unknown format - accepted media"
                + " types include:"
                + " application/json, application/yaml, application/vnd.kubernetes.protobuf");
        }

        return ReadAsync(request, (bytes, duplicates) => Decode(request, bytes, duplicates, kind), cancellationToken);
    }

    /// <summary>Reads the body as a patch of any type.</summary>
    /// <exception cref="ApiException">400 if it is malformed, 413 if it is too large.</exception>
    public Task<Body<JsonNode>> ReadPatchAsync(
        HttpRequest request, PatchKind kind, CancellationToken cancellationToken) => kind == PatchKind.Apply
        ? ReadAsync<JsonNode>(
            request, (bytes, duplicates) => DecodeConfiguration(request, bytes, duplicates), cancellationToken)
        : ReadAsync(request, (bytes, _) => DocumentReader.ParsePatch(bytes.Span), cancellationToken);

    /// <summary>Reads the body as a read-only batch of patches. The caller must also dispose the content.</summary>
    /// <exception cref="ApiException">400 if it is malformed, 413 if it is too large.</exception>
    public Task<Body<JsonDocument>> ReadPatchesAsync(HttpRequest request, CancellationToken cancellationToken) =>
        ReadAsync(request, (bytes, _) => DocumentReader.ParsePatchesToRead(bytes), cancellationToken);

    /// <summary>Reads an optional body. Returns null if there is none.</summary>
    public async Task<JsonObject?> ReadOptionalAsync(
        HttpRequest request, string kind, CancellationToken cancellationToken)
    {
        // An HTTP/1 request has a body only if it has Content-Length or Transfer-Encoding.
        var isHttp1 = request.Protocol.StartsWith("HTTP/1", StringComparison.Ordinal);
        var isAbsent = request.ContentLength is null && isHttp1 && request.Headers.TransferEncoding.Count == 0;
        if (request.ContentLength is 0 || isAbsent) return null;
        using var body = await ReadAsync(request, (bytes, duplicates) =>
            bytes.Span.Trim(" \r\n\t"u8).IsEmpty ? null : Decode(request, bytes, duplicates, kind), cancellationToken);
        return body.Content;
    }

    private async Task<Body<T>> ReadAsync<T>(
        HttpRequest request, Func<ReadOnlyMemory<byte>, List<string>, T> parse, CancellationToken cancellationToken)
    {
        ConcurrencyLimiter.Seat? memorySeat = null, cpuSeat = null;
        var isRead = false;
        try
        {
            if (request.ContentLength > SizeMax)
            {
                await DrainAsync(request, cancellationToken);
                throw TooLarge();
            }

            if (request.ContentLength > LargeSize)
            {
                memorySeat = await limits.AcquireMemorySeatAsync(request.HttpContext);
            }

            var buffer = new ArrayBufferWriter<byte>((int)Math.Max(request.ContentLength ?? 4096, 256));
            while (true)
            {
                var read = await request.BodyReader.ReadAsync(cancellationToken);
                foreach (var segment in read.Buffer) buffer.Write(segment.Span);
                request.BodyReader.AdvanceTo(read.Buffer.End);
                if (buffer.WrittenCount > SizeMax)
                {
                    if (!read.IsCompleted) await DrainAsync(request, cancellationToken);
                    throw TooLarge();
                }

                if (read.IsCompleted) break;
                if (buffer.WrittenCount > LargeSize)
                {
                    memorySeat ??= await limits.AcquireMemorySeatAsync(request.HttpContext);
                }
            }

            if (memorySeat is not null) cpuSeat = await limits.AcquireCpuSeatAsync(request.HttpContext);
            var duplicates = new List<string>();
            var content = parse(buffer.WrittenMemory, duplicates);
            if (content is JsonNode document) request.HttpContext.Features.Get<AuditRecord>()?.SetRequest(document);
            var body = new Body<T>(content, () => parse(buffer.WrittenMemory, []), duplicates, memorySeat, cpuSeat);
            isRead = true;
            return body;
        }
        finally
        {
            if (!isRead)
            {
                cpuSeat?.Dispose();
                memorySeat?.Dispose();
            }
        }
    }

    // Beyond `DrainedSizeMax`, Kestrel's own limit aborts this with 413.
    private static async Task DrainAsync(HttpRequest request, CancellationToken cancellationToken)
    {
        while (true)
        {
            var read = await request.BodyReader.ReadAsync(cancellationToken);
            request.BodyReader.AdvanceTo(read.Buffer.End);
            if (read.IsCompleted) return;
        }
    }

    private static bool IsYaml(string media) => media is "application/yaml" or "application/x-yaml" or "text/yaml";

    // Any other media type is read as JSON.
    private JsonObject Decode(HttpRequest request, ReadOnlyMemory<byte> bytes, List<string> duplicates, string kind)
    {
        var media = MediaTypeOf(request);
        if (media == Protobuf) return ProtobufTranscoder.Decode(bytes.Span);
        return IsYaml(media) && yaml is not null
            ? DecodeYaml(request, bytes, kind)
            : DocumentReader.Parse(bytes.Span, duplicates, kind);
    }

    // An apply patch is YAML, but most clients send JSON, which is faster to parse.
    private JsonObject DecodeConfiguration(HttpRequest request, ReadOnlyMemory<byte> bytes, List<string> duplicates)
    {
        var start = bytes.Span.TrimStart(" \r\n\t"u8);
        if (yaml is not null && !start.StartsWith("{"u8)) return DecodeYaml(request, bytes, "apply patch");
        try
        {
            return DocumentReader.Parse(bytes.Span, duplicates, "apply patch");
        }
        catch (ApiException malformed) when (yaml is not null && malformed.Status.Code == 400)
        {
            // YAML in flow style also starts with a brace.
            duplicates.Clear();
            return DecodeYaml(request, bytes, "apply patch");
        }
    }

    private JsonObject DecodeYaml(HttpRequest request, ReadOnlyMemory<byte> bytes, string kind)
    {
        try
        {
            var repeated = new HashSet<(string Key, long Line)>();
            var document = yaml!.Decode(bytes.Span, repeated) as JsonObject
                ?? throw new FormatException("the document is not a mapping of names to values");
            if (repeated.Count > 0) Report(request, repeated);
            return document;
        }
        catch (FormatException exception)
        {
            throw ApiErrors.BadRequest($"the object provided is unrecognized (must be of type {kind}): yaml:"
                + $" {exception.Message}");
        }
    }

    private static void Report(HttpRequest request, IEnumerable<(string Key, long Line)> repeatedKeys)
    {
        var problems = repeatedKeys.Take(RepeatedKeysShownMax)
            .Select(one => $"line {one.Line}: key \"{Excerpt.Of(one.Key, 100)}\" already set in map");
        var validation = request.Text("fieldValidation");
        if (validation == "Strict")
        {
            throw ApiErrors.BadRequest($"strict decoding error: {string.Join(", ", problems)}; keep one of each");
        }

        // The body is parsed again when a write is retried.
        if (validation != "Ignore" && request.HttpContext.Items.TryAdd(typeof(RequestBody), null))
        {
            WarningHeaders.Add(request.HttpContext.Response, problems);
        }
    }

    private static ApiException TooLarge() => ApiErrors.TooLarge($"Request entity too large: limit is {SizeMax}");
}
