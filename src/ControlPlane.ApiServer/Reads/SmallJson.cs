using System.Text.Json.Serialization;

namespace ControlPlane.ApiServer.Reads;

/// <summary>Source-generated JSON serialization for the few primitive types that this project writes.</summary>
[JsonSerializable(typeof(string))]
internal sealed partial class SmallJson : JsonSerializerContext;
