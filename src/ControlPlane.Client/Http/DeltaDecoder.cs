using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Client.Http;

/// <summary>Restores whole EndpointSlices from the <c>DELTA</c> events of one watch (ADR 116).</summary>
/// <param name="known">The slices at the revision after which the watch starts.</param>
internal sealed class DeltaDecoder(IEnumerable<ResourceObject> known)
{
    private readonly Dictionary<(string?, string), ResourceObject> _slices =
        known.ToDictionary(slice => (slice.Namespace, slice.Name));

    /// <exception cref="ApiException">410 if a delta is for another state, so that the client lists again.</exception>
    public WatchEvent Parse(ReadOnlySpan<byte> line)
    {
        var step = line.StartsWith("{\"type\":\"DELTA\""u8)
            ? Expand(JsonNode.Parse(line)!["object"]!.AsObject()) : WatchReader.Parse(EndpointSlice.Resource, line);
        if (step.Object is not { } slice) return step;
        if (step.Type == WatchEventType.Deleted) _slices.Remove((slice.Namespace, slice.Name));
        else _slices[(slice.Namespace, slice.Name)] = slice;
        return step;
    }

    private WatchEvent Expand(JsonObject delta)
    {
        var space = delta.TextOrNull("metadata", "namespace");
        var name = delta.Text("metadata", "name");
        var old = _slices.GetValueOrDefault((space, name))?.ToDocument()["endpoints"] as JsonArray ?? [];
        var checksum = Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(old.ToJsonString())), 0, 8);
        if (checksum != delta.Text("base"))
        {
            throw ApiErrors.Expired($"the delta of EndpointSlice {space}/{name} is for another state: list again");
        }

        delta.Remove("base");
        delta["endpoints"] = new JsonArray(delta["endpoints"]!.AsArray()
            .SelectMany(part => part is JsonArray run ? old.Skip((int)run[0]!).Take((int)run[1]!) : [part])
            .Select(endpoint => endpoint?.DeepClone()).ToArray());
        var slice = ObjectBytes.Parse(EndpointSlice.Resource, Encoding.UTF8.GetBytes(delta.ToJsonString()));
        return new(WatchEventType.Modified, slice, slice.ResourceVersion);
    }
}
