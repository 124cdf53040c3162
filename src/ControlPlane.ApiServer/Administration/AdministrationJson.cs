using System.Text.Json.Serialization;

namespace ControlPlane.ApiServer.Administration;

/// <summary>
/// The bodies of the keys and members API. A constructor parameter without a default must be present, so that a missing
/// list is never read as an empty one. Give a new field a default, because older releases do not send it.
/// </summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectRequiredConstructorParameters = true, RespectNullableAnnotations = true)]
[JsonSerializable(typeof(KeysRequest))]
[JsonSerializable(typeof(KeysStatus))]
[JsonSerializable(typeof(AgentKeys))]
[JsonSerializable(typeof(AdminCredentials))]
[JsonSerializable(typeof(RevocationResult))]
[JsonSerializable(typeof(MemberRequest))]
[JsonSerializable(typeof(MemberListing))]
public sealed partial class AdministrationJson : JsonSerializerContext;
