using System.Text.Json.Serialization;
using MessagePack;

namespace ControlPlane.ApiServer.Live;

/// <summary>The argument of the hub's <c>Scheduling</c> method.</summary>
[MessagePackObject]
public sealed record SchedulingRequest
{
    /// <summary>Null for all namespaces.</summary>
    [Key("namespace")]
    public string? Namespace { get; init; }

    /// <summary>The resourceVersion of the last event seen. If null, the stream starts with the pending pods.</summary>
    [Key("resourceVersion")]
    [JsonConverter(typeof(RevisionConverters.JsonForm))]
    [MessagePackFormatter(typeof(RevisionConverters.MessagePackForm))]
    public string? ResourceVersion { get; init; }
}

/// <summary>A scheduling round. Its bindings are committed together, so they arrive together.</summary>
/// <param name="ResourceVersion">The revision to resume after.</param>
/// <param name="Placed">The pods that were bound.</param>
/// <param name="Waiting">The unschedulable pods whose reason changed.</param>
[MessagePackObject]
public sealed record SchedulingEvent(
    [property: Key("resourceVersion")] string ResourceVersion,
    [property: Key("placed")] IReadOnlyList<PlacedPod> Placed,
    [property: Key("waiting")] IReadOnlyList<WaitingPod> Waiting);

[MessagePackObject]
public sealed record PlacedPod(
    [property: Key("namespace")] string Namespace,
    [property: Key("name")] string Name,
    [property: Key("node")] string Node);

/// <param name="Reason">The message of the pod's <c>PodScheduled</c> condition.</param>
[MessagePackObject]
public sealed record WaitingPod(
    [property: Key("namespace")] string Namespace,
    [property: Key("name")] string Name,
    [property: Key("reason")] string Reason);
