using System.Text.Json.Nodes;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Rules;

/// <summary>The admission context of a write: other objects at a single revision, and server settings.</summary>
/// <param name="Find">
/// Gets an object by kind, namespace (null if cluster-scoped) and name. Returns null if it does not exist.
/// </param>
/// <param name="Having">
/// Lists the objects of a cluster-scoped kind whose stored JSON contains the given bytes, without parsing the others.
/// The bytes may match anywhere, so the caller must still check the field.
/// </param>
/// <param name="NotReadyTolerationSeconds">The default time for which a pod tolerates a node that is not ready.</param>
/// <param name="UnreachableTolerationSeconds">The default time for which a pod tolerates an unreachable node.</param>
public sealed record Surroundings(
    Func<ResourceDescriptor, string?, string, JsonObject?> Find,
    Func<ResourceDescriptor, ReadOnlyMemory<byte>, IEnumerable<JsonObject>> Having,
    int NotReadyTolerationSeconds,
    int UnreachableTolerationSeconds)
{
    /// <summary>If admission runs again because webhooks changed the object, what they were given.</summary>
    public JsonNode? BeforeWebhooks { get; init; }
}
