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
[JsonSerializable(typeof(ProblemRequest))]
[JsonSerializable(typeof(ProblemReport))]
[JsonSerializable(typeof(HubArgument<LiveRequest>))]
[JsonSerializable(typeof(HubArgument<LiveLogRequest>))]
[JsonSerializable(typeof(HubArgument<SchedulingRequest>))]
[JsonSerializable(typeof(HubArgument<ProblemRequest>))]
internal sealed partial class HubJson : JsonSerializerContext;
