using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Events;

/// <summary>A human-readable report of something that happened to an object.</summary>
public sealed record Event : IResource<Event>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "events");

    public static JsonTypeInfo<Event> TypeInfo => field ??= KindJson.TypeInfo<Event>(new EventJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public ObjectReference InvolvedObject { get; init => field = value ?? new(); } = new();

    public string? Reason { get; init; }

    public string? Message { get; init; }

    public EventSource? Source { get; init; }

    public DateTimeOffset? FirstTimestamp { get; init; }

    public DateTimeOffset? LastTimestamp { get; init; }

    public int? Count { get; init; }

    /// <summary><c>Normal</c> or <c>Warning</c>.</summary>
    public string? Type { get; init; }

    [JsonConverter(typeof(MicroTimeConverter))]
    public DateTimeOffset? EventTime { get; init; }

    public string? Action { get; init; }

    public string ReportingComponent { get; init => field = value ?? ""; } = "";

    public string ReportingInstance { get; init => field = value ?? ""; } = "";
}

public sealed record EventSource
{
    public string? Component { get; init; }

    public string? Host { get; init; }
}

[JsonSerializable(typeof(Event))]
internal sealed partial class EventJson : JsonSerializerContext;
