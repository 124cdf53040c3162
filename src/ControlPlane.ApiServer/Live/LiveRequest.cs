using System.Text.Json.Serialization;
using MessagePack;

namespace ControlPlane.ApiServer.Live;

/// <summary>
/// The argument of the hub's <c>Watch</c> method and the query of the event stream. In both JSON and MessagePack it is
/// a map with these keys.
/// </summary>
[MessagePackObject]
public sealed record LiveRequest : KindRequest
{
    /// <summary>Null for all namespaces.</summary>
    [Key("namespace")]
    public string? Namespace { get; init; }

    [Key("labelSelector")]
    public string? LabelSelector { get; init; }

    [Key("fieldSelector")]
    public string? FieldSelector { get; init; }

    /// <summary>
    /// The resourceVersion of the last event seen, as a string or a number. If null, the watch starts with a snapshot.
    /// </summary>
    [Key("resourceVersion")]
    [JsonConverter(typeof(RevisionConverters.JsonForm))]
    [MessagePackFormatter(typeof(RevisionConverters.MessagePackForm))]
    public string? ResourceVersion { get; init; }

    /// <summary>
    /// False to skip the snapshot and send only later changes. Ignored if a resourceVersion is given.
    /// </summary>
    [Key("snapshot")]
    public bool? Snapshot { get; init; }
}
