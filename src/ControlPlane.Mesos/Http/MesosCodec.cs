using System.Text;
using System.Text.Json;
using ControlPlane.Mesos.Protocol;
using Google.Protobuf;
using Microsoft.Net.Http.Headers;

namespace ControlPlane.Mesos.Http;

/// <summary>Decodes calls and encodes events, as JSON or protobuf.</summary>
internal static class MesosCodec
{
    public const string Json = "application/json", Protobuf = "application/x-protobuf";

    private static readonly JsonParser Parser = new(JsonParser.Settings.Default.WithIgnoreUnknownFields(true));

    private static readonly JsonFormatter Formatter =
        new(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));

    /// <exception cref="ApiException">400 or 415 if the body is not a call.</exception>
    public static Call Decode(ReadOnlySpan<byte> body, string? contentType)
    {
        try
        {
            var call = contentType?.Split(';')[0].Trim().ToLowerInvariant() switch
            {
                Json => Parser.Parse<Call>(Encoding.UTF8.GetString(body)),
                Protobuf => Call.Parser.ParseFrom(body),
                _ => throw ApiErrors.UnsupportedMediaType($"set Content-Type to {Json} or {Protobuf}"),
            };
            return call.HasType ? call : throw ApiErrors.BadRequest("type must name a call, such as SUBSCRIBE");
        }
        catch (Exception error) when (error is InvalidProtocolBufferException or InvalidJsonException)
        {
            throw ApiErrors.BadRequest($"the body is not a scheduler call: {error.Message}");
        }
    }

    /// <summary>
    /// Returns the media type of the event stream: the one with the higher quality, then the one that is named more
    /// exactly, then JSON.
    /// </summary>
    /// <exception cref="ApiException">406 if the client accepts neither.</exception>
    public static string Negotiate(string accept)
    {
        if (string.IsNullOrWhiteSpace(accept)) return Json;
        var ranges = MediaTypeHeaderValue.TryParseList([accept], out var parsed) ? parsed : [];
        var json = RankOf(Json, ranges);
        var protobuf = RankOf(Protobuf, ranges);
        if (json.Quality == 0 && protobuf.Quality == 0)
        {
            throw ApiErrors.NotAcceptable($"set Accept to {Json} or {Protobuf}");
        }

        return protobuf.CompareTo(json) > 0 ? Protobuf : Json;
    }

    /// <summary>Returns an event as a RecordIO record.</summary>
    public static byte[] Encode(Event message, string mediaType)
    {
        // Serializing again escapes all but ASCII, for clients that count characters instead of bytes.
        var body = mediaType == Protobuf ? message.ToByteArray()
            : JsonBytes.Of(JsonElement.Parse(Formatter.Format(message)));
        return [.. Encoding.ASCII.GetBytes($"{body.Length}\n"), .. body];
    }

    // The most specific range that matches sets a type's quality (RFC 9110, 12.5.1). With
    // `*/*, application/json;q=0.5`, JSON has the quality 0.5, and protobuf has 1.
    private static (double Quality, int Specificity) RankOf(string type, IList<MediaTypeHeaderValue> ranges)
    {
        string[] patterns = ["*/*", "application/*", type];
        for (var specificity = patterns.Length - 1; specificity >= 0; specificity--)
        {
            var pattern = patterns[specificity];
            var range = ranges.LastOrDefault(one => one.MediaType.Equals(pattern, StringComparison.OrdinalIgnoreCase));
            if (range is not null) return (range.Quality ?? 1, specificity);
        }

        return (0, 0);
    }
}
