using System.Buffers;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Forms;
using ControlPlane.ApiServer.Limits;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>Reads request bodies: bounded, then JSON, YAML or Kubernetes protobuf. Large ones wait for room in memory,
/// and then for a processor.</summary>
internal sealed class RequestBody(IYamlCodec? yaml, RequestLimits limits)
{
    /// <summary>3 MiB, as Kubernetes.</summary>
    public const int SizeMax = 3 * 1024 * 1024;

    /// <summary>A body up to this size is read to its end before it is refused: a client that is still sending would
    /// meet a closed connection and never read why.</summary>
    public const int DrainedSizeMax = 16 * 1024 * 1024;

    private const string Protobuf = "application/vnd.kubernetes.protobuf";

    // Nearly every object is smaller; a document of this size is checked in some milliseconds.
    private const int LargeSize = 256 * 1024;

    /// <summary>The media type of the body, lower case, without parameters; JSON when none is named.</summary>
    public static string MediaTypeOf(HttpRequest request)
    {
        var type = request.ContentType ?? "";
        var semicolon = type.IndexOf(';');
        if (semicolon >= 0) type = type[..semicolon];
        return type.Length == 0 ? "application/json" : type.Trim().ToLowerInvariant();
    }

    /// <summary>The body as a document.</summary>
    /// <param name="kind">The kind that the path takes, for messages.</param>
    /// <exception cref="ApiException">400 for what cannot be read, 413 for what is too large, 415 for a form that is
    /// not spoken here.</exception>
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

        return ReadAsync(request, (bytes, duplicates) => Decode(media, bytes, duplicates, kind), cancellationToken);
    }

    /// <summary>The body as a patch of any kind.</summary>
    /// <exception cref="ApiException">400 for what cannot be read, 413 for what is too large.</exception>
    public Task<Body<JsonNode>> ReadPatchAsync(HttpRequest request, CancellationToken cancellationToken) =>
        ReadAsync(request, (bytes, _) => DocumentReader.ParsePatch(bytes.Span), cancellationToken);

    /// <summary>The body as patches that are only read. The caller disposes the content too.</summary>
    /// <exception cref="ApiException">400 for what cannot be read, 413 for what is too large.</exception>
    public Task<Body<JsonDocument>> ReadPatchesAsync(HttpRequest request, CancellationToken cancellationToken) =>
        ReadAsync(request, (bytes, _) => DocumentReader.ParsePatchesToRead(bytes), cancellationToken);

    /// <summary>The document of a body that may be absent: null then.</summary>
    public async Task<JsonObject?> ReadOptionalAsync(
        HttpRequest request, string kind, CancellationToken cancellationToken)
    {
        // An HTTP/1 request has a body when one of its headers says so.
        var isHttp1 = request.Protocol.StartsWith("HTTP/1", StringComparison.Ordinal);
        var isAbsent = request.ContentLength is null && isHttp1 && request.Headers.TransferEncoding.Count == 0;
        if (request.ContentLength is 0 || isAbsent) return null;
        var media = MediaTypeOf(request);
        using var body = await ReadAsync(request, (bytes, duplicates) =>
            bytes.Span.Trim(" \r\n\t"u8).IsEmpty ? null : Decode(media, bytes, duplicates, kind), cancellationToken);
        return body.Content;
    }

    private async Task<Body<T>> ReadAsync<T>(
        HttpRequest request, Func<ReadOnlyMemory<byte>, List<string>, T> parse, CancellationToken cancellationToken)
    {
        SeatGate.Seat? room = null, processor = null;
        var isRead = false;
        try
        {
            if (request.ContentLength > SizeMax)
            {
                await DrainAsync(request, cancellationToken);
                throw TooLarge();
            }

            if (request.ContentLength > LargeSize) room = await limits.TakeLargeBodyAsync(request.HttpContext);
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
                if (buffer.WrittenCount > LargeSize) room ??= await limits.TakeLargeBodyAsync(request.HttpContext);
            }

            if (room is not null) processor = await limits.TakeLargeDocumentAsync(request.HttpContext);
            var duplicates = new List<string>();
            var body = new Body<T>(
                parse(buffer.WrittenMemory, duplicates), () => parse(buffer.WrittenMemory, []), duplicates, room,
                processor);
            isRead = true;
            return body;
        }
        finally
        {
            if (!isRead)
            {
                processor?.Dispose();
                room?.Dispose();
            }
        }
    }

    // Kestrel's own limit ends this with its 413 for what is larger still.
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
    private JsonObject Decode(string media, ReadOnlyMemory<byte> bytes, List<string> duplicates, string kind)
    {
        if (media == Protobuf) return ProtobufTranscoder.Decode(bytes.Span);
        return IsYaml(media) && yaml is not null
            ? DecodeYaml(bytes, kind)
            : DocumentReader.Parse(bytes.Span, duplicates, kind);
    }

    private JsonObject DecodeYaml(ReadOnlyMemory<byte> bytes, string kind)
    {
        try
        {
            return yaml!.Decode(bytes.Span) as JsonObject
                ?? throw new FormatException("the document is not a mapping of names to values");
        }
        catch (FormatException exception)
        {
            throw ApiErrors.BadRequest($"the object provided is unrecognized (must be of type {kind}): yaml:"
                + $" {exception.Message}");
        }
    }

    private static ApiException TooLarge() => ApiErrors.TooLarge($"Request entity too large: limit is {SizeMax}");
}
