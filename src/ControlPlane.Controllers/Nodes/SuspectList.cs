using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Wire;

namespace ControlPlane.Controllers.Nodes;

/// <summary>
/// The Lease in which the leader lists the nodes that it cannot reach, and other servers those that they can (ADR 140).
/// Both lists start with a word that makes each write a change.
/// </summary>
public static class SuspectList
{
    public const string Suspects = "controlplane.dev/suspects", Reachable = "controlplane.dev/reachable";

    public static readonly ResourceKey Key = new(Lease.Resource, "kube-system", "controlplane-silent-nodes");

    /// <summary>The pause between a server's calls to <see cref="RefuteAsync"/>, and its wait for a response.</summary>
    public static readonly TimeSpan RefuteInterval = TimeSpan.FromMilliseconds(500);

    public static (string Stamp, string[] Nodes) Read(Lease? lease, string list) =>
        Parse(lease?.Metadata.Annotations?.GetValueOrDefault(list));

    public static JsonObject PatchOf(string list, string stamp, IEnumerable<string> nodes) => new()
    {
        ["metadata"] = new JsonObject
        {
            ["annotations"] = new JsonObject { [list] = string.Join(' ', nodes.Prepend(stamp)) },
        },
    };

    /// <summary>Pings the suspects from this server, and reports those that respond. Every server runs this.</summary>
    /// <param name="lease">This server's copy of the Lease, or null.</param>
    public static async Task RefuteAsync(JsonObject? lease, IAgentPings agents, IResourceClient client,
        TimeProvider time, CancellationToken cancellationToken)
    {
        var (stamp, suspects) = Parse(lease.TextOrNull("metadata", "annotations", Suspects));
        if (suspects.Length == 0) return;
        agents.Ping(suspects);
        await Task.Delay(RefuteInterval, time, cancellationToken);
        var reachable = Array.FindAll(suspects, node => agents.ResultOf(node) == PingResult.Responded);
        if (reachable.Length == 0) return;
        try
        {
            await client.MergePatchAsync(Key, PatchOf(Reachable, stamp, reachable), cancellationToken);
        }
        catch (ApiException)
        {
            // The next round reports them again.
        }
    }

    private static (string, string[]) Parse(string? text) =>
        text?.Split(' ') is [var stamp, .. var nodes] ? (stamp, nodes) : ("", []);
}
