namespace ControlPlane.ApiServer.Formats;

internal enum MediaKind
{
    Json,
    Yaml,
    Protobuf,
}

/// <summary>The representation of an object in a response.</summary>
internal enum ResponseShape
{
    /// <summary>The object or list itself.</summary>
    Object,
    Table,
    PartialObjectMetadata,
    PartialObjectMetadataList,
}

/// <summary>The object included in each Table row (<c>?includeObject=</c>).</summary>
internal enum RowObject
{
    Metadata,
    None,
    Object,
}

/// <summary>The response format negotiated from the <c>Accept</c> header.</summary>
/// <param name="MetaVersion">The version of Table and PartialObjectMetadata: <c>v1</c> or <c>v1beta1</c>.</param>
/// <param name="IsPretty">Indented JSON (<c>?pretty=true</c>).</param>
internal readonly record struct ResponseFormat(
    MediaKind Media, ResponseShape Shape, string MetaVersion, RowObject RowObject, bool IsPretty)
{
    public static readonly ResponseFormat Json = new(
        MediaKind.Json, ResponseShape.Object, "v1", RowObject.Metadata, false);

    public string ContentType => Media switch
    {
        MediaKind.Yaml => "application/yaml",
        MediaKind.Protobuf => "application/vnd.kubernetes.protobuf",
        _ => "application/json",
    };
}
