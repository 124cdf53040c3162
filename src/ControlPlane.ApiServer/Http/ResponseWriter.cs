using System.Buffers;
using System.Globalization;
using System.IO.Compression;
using System.IO.Pipelines;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Formats;
using ControlPlane.ApiServer.Reads;
using ControlPlane.ApiServer.Storage;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Writes responses in the negotiated format. JSON objects and lists are sent as their stored bytes, without parsing.
/// </summary>
internal sealed class ResponseWriter(IYamlCodec? yaml, TimeProvider time)
{
    // Kubernetes' threshold. Smaller responses are not worth compressing.
    private const int GzipThresholdBytes = 128 * 1024;

    private readonly ProtobufSizes _protobufSizes = new();

    private static readonly JsonSerializerOptions Pretty = new()
    {
        WriteIndented = true,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };
    private static readonly JsonSerializerOptions Compact = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    public static byte[] ToJson(JsonNode document, bool isPretty) =>
        Encoding.UTF8.GetBytes(document.ToJsonString(isPretty ? Pretty : Compact));

    /// <summary>Returns whether a resource can be encoded in a media type.</summary>
    public bool CanEncode(MediaKind media, ResourceDescriptor resource, bool isList) => media switch
    {
        MediaKind.Yaml => yaml is not null,
        MediaKind.Protobuf => ProtobufTranscoder.TryEncode(new JsonObject
        {
            ["apiVersion"] = resource.Kind.ApiVersion,
            ["kind"] = isList ? resource.Kind.Kind + "List" : resource.Kind.Kind,
            ["metadata"] = new JsonObject(),
        }) is not null,
        _ => true,
    };

    public Task WriteAsync(HttpContext http, int code, ResourceObject response, ResponseFormat form)
    {
        if (form.Shape is not (ResponseShape.Table or ResponseShape.PartialObjectMetadata))
        {
            return SendAsync(http, code, response.Json, form, NullFields.Of(response.Resource.Kind));
        }

        var output = new ArrayBufferWriter<byte>(response.Content.Length + 256);
        if (form.Shape == ResponseShape.Table)
        {
            ObjectEncoder.WriteTableHead(
                output, response.Resource, form.MetaVersion, ListMetadata(response.ResourceVersion, null, null),
                hasColumns: true);
            ObjectEncoder.WriteTableRow(output, response, form, time.GetUtcNow());
            output.Write("]}"u8);
        }
        else ObjectEncoder.WritePartialMetadata(output, response, form.MetaVersion);

        return SendAsync(http, code, output.WrittenMemory, form);
    }

    /// <summary>
    /// Streams a list of any size. A slow or stalled client blocks only its own request and holds little memory.
    /// </summary>
    public async Task WriteAsync(HttpContext http, ListPage page, ResourceDescriptor resource, ResponseFormat form)
    {
        http.Features.Get<AuditRecord>()?.SetResponse(
            resource.Kind, page.Records.Select(record => StoredObjects.ToObject(resource, record)));
        long storedSize = 0;
        foreach (var record in page.Records) storedSize += record.Value.Length;
        var isSmall = storedSize <= ChunkedWriter.SizeBytes;
        var writer = new ListWriter(page, resource, form, yaml, isSmall ? null : _protobufSizes, time.GetUtcNow());
        if (isSmall)
        {
            // Buffer small responses, so that they have a Content-Length.
            var buffer = new MemoryStream((int)storedSize + 1024);
            await WriteToAsync(buffer, writer, http.RequestAborted);
            await SendEncodedAsync(http, 200, buffer.GetBuffer().AsMemory(0, (int)buffer.Length), form);
            return;
        }

        SetHeaders(http, 200, form);
        var isCompressed = storedSize >= GzipThresholdBytes && TryEnableGzip(http);
        if (HttpMethods.IsHead(http.Request.Method)) return;
        if (!isCompressed)
        {
            await writer.WriteAsync(http.Response.BodyWriter, http.RequestAborted);
            return;
        }

        await using var gzip = new GZipStream(
            http.Response.BodyWriter.AsStream(leaveOpen: true), CompressionLevel.Fastest);
        await WriteToAsync(gzip, writer, http.RequestAborted);
    }

    private static async Task WriteToAsync(Stream stream, ListWriter writer, CancellationToken cancellationToken)
    {
        var output = PipeWriter.Create(stream, new StreamPipeWriterOptions(leaveOpen: true));
        await writer.WriteAsync(output, cancellationToken);
        await output.CompleteAsync();
    }

    public Task WriteAsync(HttpContext http, int code, JsonObject document, ResponseFormat form)
    {
        var nulls = NullFields.Of(GroupVersionKind.From(document.Text("apiVersion"), document.Text("kind")));
        return SendAsync(http, code, ToJson(document, false), form with { Shape = ResponseShape.Object }, nulls);
    }

    /// <summary>Writes a Success status, for a request that has no object to return.</summary>
    public Task WriteSuccessAsync(HttpContext http, ResponseFormat form)
    {
        var success = new JsonObject
        {
            ["kind"] = "Status",
            ["apiVersion"] = "v1",
            ["metadata"] = new JsonObject(),
            ["status"] = "Success",
            ["code"] = StatusCodes.Status201Created,
        };
        return WriteAsync(http, StatusCodes.Status201Created, success, form);
    }

    /// <summary>Writes an error status, as JSON unless the client prefers protobuf.</summary>
    public Task WriteAsync(HttpContext http, ApiStatus status)
    {
        if (status.Details?.RetryAfterSeconds is { } seconds)
        {
            http.Response.Headers.RetryAfter = seconds.ToString(CultureInfo.InvariantCulture);
        }
        else if (status.Code == StatusCodes.Status503ServiceUnavailable) http.Response.Headers.RetryAfter = "1";
        var first = Negotiation.Accepted(http.Request)[0].Type;
        var form = first == "application/vnd.kubernetes.protobuf"
            ? ResponseFormat.Json with { Media = MediaKind.Protobuf }
            : ResponseFormat.Json;
        return SendAsync(
            http, status.Code, ToJson(status.ToDocument(), false),
            form with { IsPretty = Negotiation.IsPretty(http.Request) });
    }

    private async Task SendAsync(
        HttpContext http, int code, ReadOnlyMemory<byte> json, ResponseFormat form, NullFields? nulls = null)
    {
        http.Features.Get<AuditRecord>()?.SetResponse(json.Span);
        if (nulls is not null && form.Media != MediaKind.Protobuf) json = nulls.AddTo(json);
        var body = json;
        if (form.Media == MediaKind.Yaml) body = yaml!.Encode(JsonNode.Parse(json.Span)!);
        else if (form.Media == MediaKind.Protobuf && ProtobufTranscoder.TryEncodeJson(json.Span) is { } protobuf)
        {
            body = protobuf;
        }
        else if (form.Media == MediaKind.Protobuf) form = form with { Media = MediaKind.Json };
        if (form is { Media: MediaKind.Json, IsPretty: true }) body = ToJson(JsonNode.Parse(json.Span)!, true);
        await SendEncodedAsync(http, code, body, form);
    }

    private static async Task SendEncodedAsync(
        HttpContext http, int code, ReadOnlyMemory<byte> body, ResponseFormat form)
    {
        SetHeaders(http, code, form);
        var isHead = HttpMethods.IsHead(http.Request.Method);
        if (body.Length >= GzipThresholdBytes && TryEnableGzip(http))
        {
            if (isHead) return;
            await using var gzip = new GZipStream(
                http.Response.BodyWriter.AsStream(leaveOpen: true), CompressionLevel.Fastest);
            await gzip.WriteAsync(body, http.RequestAborted);
            return;
        }

        http.Response.ContentLength = body.Length;
        if (!isHead) await http.Response.BodyWriter.WriteChunkedAsync(body, http.RequestAborted);
    }

    private static void SetHeaders(HttpContext http, int code, ResponseFormat form)
    {
        http.Response.StatusCode = code;
        http.Response.ContentType = form.ContentType;
        http.Response.Headers.CacheControl = "no-cache, private";
    }

    // If the client accepts gzip, sets the response headers for it and returns true.
    private static bool TryEnableGzip(HttpContext http)
    {
        if (!http.Request.AcceptsGzip())
        {
            return false;
        }

        http.Response.Headers.ContentEncoding = "gzip";
        http.Response.Headers.Vary = "Accept-Encoding";
        return true;
    }

    // Returns the members of a list's metadata, without braces.
    internal static byte[] ListMetadata(long revision, string? next, long? remainingCount)
    {
        var text = $"\"resourceVersion\":\"{revision}\"";
        if (next is not null) text += $",\"continue\":\"{next}\"";
        if (remainingCount is { } count) text += $",\"remainingItemCount\":{count}";
        return Encoding.UTF8.GetBytes(text);
    }
}
