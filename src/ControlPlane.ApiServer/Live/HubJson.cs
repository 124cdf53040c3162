using System.Text.Json.Serialization;

namespace ControlPlane.ApiServer.Live;

/// <summary>The arguments and items of the hub's methods. Both hub protocols use this metadata.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(LiveRequest))]
[JsonSerializable(typeof(LiveEvent))]
[JsonSerializable(typeof(LiveLogRequest))]
[JsonSerializable(typeof(LiveLogLine))]
[JsonSerializable(typeof(SchedulingRequest))]
[JsonSerializable(typeof(SchedulingEvent))]
internal sealed partial class HubJson : JsonSerializerContext;
