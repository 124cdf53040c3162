using System.Globalization;
using ControlPlane.ApiServer.Formats;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Http;

/// <summary>One entry of an <c>Accept</c> header.</summary>
/// <param name="Type">Lower case, without parameters: <c>application/json</c>.</param>
internal sealed record MediaRange(string Type, IReadOnlyDictionary<string, string> Parameters, double Quality)
{
    public string Parameter(string name) => Parameters.TryGetValue(name, out var value) ? value : "";
}

/// <summary>Chooses the response format from the <c>Accept</c> header.</summary>
internal static class Negotiation
{
    private const string Json = "application/json";
    private const string Yaml = "application/yaml";
    private const string Protobuf = "application/vnd.kubernetes.protobuf";

    private static readonly MediaRange OnlyJson = Parse(Json);

    /// <summary>Returns the accepted media ranges in order of preference, or JSON if the header is absent.</summary>
    public static List<MediaRange> Accepted(HttpRequest request)
    {
        if (request.Headers.Accept is [] or [Json]) return [OnlyJson];
        var ranges = new List<MediaRange>();
        foreach (var header in request.Headers.Accept)
        {
            foreach (var entry in (header ?? "")
                .Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
            {
                ranges.Add(Parse(entry));
            }
        }

        if (ranges.Count == 0) ranges.Add(OnlyJson);
        return [.. ranges.OrderByDescending(range => range.Quality)];
    }

    /// <summary>Chooses the format for an object, a list or a watch.</summary>
    /// <param name="allowsShapes">False if Table and PartialObjectMetadata do not apply.</param>
    /// <param name="canEncode">Returns whether the resource can be encoded in a media type.</param>
    /// <exception cref="ApiException">406, listing the available formats.</exception>
    public static ResponseFormat Choose(
        HttpRequest request, bool isList, bool isWatch, bool allowsShapes, Func<MediaKind, bool> canEncode)
    {
        string? listNeeded = null;
        foreach (var range in Accepted(request))
        {
            if (MediaOf(range.Type) is not { } media) continue;
            var shape = range.Parameter("as") switch
            {
                "" => ResponseShape.Object,
                "Table" => ResponseShape.Table,
                "PartialObjectMetadata" => ResponseShape.PartialObjectMetadata,
                "PartialObjectMetadataList" => ResponseShape.PartialObjectMetadataList,
                _ => (ResponseShape?)null,
            };
            if (shape is null) continue;
            // Every kind's metadata has a protobuf form, also if the kind has none.
            var isProtobufShape = media == MediaKind.Protobuf && shape != ResponseShape.Object;
            if (!isProtobufShape && !canEncode(media)) continue;
            if (shape != ResponseShape.Object)
            {
                if (!allowsShapes || range.Parameter("g") != "meta.k8s.io"
                    || range.Parameter("v") is not ("v1" or "v1beta1"))
                {
                    continue;
                }

                // Clients that request other shapes in protobuf list JSON as a fallback.
                if (isProtobufShape && (shape == ResponseShape.Table || range.Parameter("v") != "v1")) continue;
                if (shape == ResponseShape.PartialObjectMetadataList && !isList)
                {
                    listNeeded = "you requested PartialObjectMetadataList, but the requested object is not a list";
                    continue;
                }
            }

            if (isWatch && media == MediaKind.Yaml) continue;
            var rowObject = request.Text("includeObject") switch
            {
                "None" => RowObject.None,
                "Object" => RowObject.Object,
                _ => RowObject.Metadata,
            };
            return new ResponseFormat(
                media, shape.Value, range.Parameter("v") is { Length: > 0 } version ? version : "v1", rowObject,
                IsPretty(request));
        }

        throw ApiErrors.NotAcceptable(listNeeded ?? NotAcceptable(isList));
    }

    public static string NotAcceptable(bool isList) =>
        "406: Not Acceptable\n\nAvailable representations: application/json, application/yaml,"
            + " application/vnd.kubernetes.protobuf"
        + (isList ? ", application/json;stream=watch, application/vnd.kubernetes.protobuf;stream=watch" : "");

    public static bool IsPretty(HttpRequest request) => request.Text("pretty") is "true" or "1";

    private static MediaKind? MediaOf(string type) => type switch
    {
        Json or "*/*" or "application/*" => MediaKind.Json,
        Yaml or "application/x-yaml" or "text/yaml" => MediaKind.Yaml,
        Protobuf => MediaKind.Protobuf,
        _ => null,
    };

    private static MediaRange Parse(string entry)
    {
        var parts = entry.Split(';', StringSplitOptions.TrimEntries);
        var parameters = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        foreach (var part in parts.AsSpan(1))
        {
            var equals = part.IndexOf('=');
            if (equals > 0) parameters[part[..equals]] = part[(equals + 1)..].Trim('"');
        }

        var quality = parameters.TryGetValue("q", out var text)
            && double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number)
            ? number
            : 1;
        return new MediaRange(parts[0].ToLowerInvariant(), parameters, quality);
    }
}
