using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;

namespace ControlPlane.ApiServer.Compact;

/// <summary>
/// Encodes an EndpointSlice relative to its previous state (ADR 116). In <c>endpoints</c>, <c>[start, count]</c> stands
/// for a run of the previous endpoints, and <c>base</c> is their checksum. Pure.
/// </summary>
internal static class EndpointDelta
{
    /// <returns>Null if the slice itself is no longer.</returns>
    public static byte[]? Encode(ReadOnlySpan<byte> previous, ReadOnlySpan<byte> current)
    {
        var slice = JsonNode.Parse(current)!;
        if (JsonNode.Parse(previous)!["endpoints"] is not JsonArray old || slice["endpoints"] is not JsonArray wanted)
        {
            return null;
        }

        var indexes = old.Index().ToLookup(one => one.Item?.ToJsonString(), one => one.Index);
        var parts = new JsonArray();
        var start = 0;
        var end = -1;
        foreach (var endpoint in wanted)
        {
            var index = indexes[endpoint?.ToJsonString()].FirstOrDefault(-1);
            if (index < 0) parts.Add(endpoint?.DeepClone());
            else if (index == end) parts[^1]![1] = index + 1 - start;
            else parts.Add((JsonNode)new JsonArray((JsonNode)(start = index), (JsonNode)1));
            end = index < 0 ? -1 : index + 1;
        }

        slice["endpoints"] = parts;
        slice["base"] = Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(old.ToJsonString())), 0, 8);
        var delta = Encoding.UTF8.GetBytes(slice.ToJsonString());
        return delta.Length < current.Length ? delta : null;
    }
}
