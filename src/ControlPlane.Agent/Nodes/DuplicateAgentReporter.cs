using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Nodes;

/// <summary>
/// Keeps one warning about a Node current while its agent is rejected. The problem ends when the warning gets old, so
/// it must not pass the rate limit of the usual recorder. Not thread-safe.
/// </summary>
internal sealed class DuplicateAgentReporter(IResourceClient client, TimeProvider time)
{
    private const string Namespace = "default";

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(15);

    private readonly string _name = $"duplicate-agent.{Guid.NewGuid():N}";
    private TimeSpan? _reportedAt;

    public async Task ReportAsync(Node node, string reason, CancellationToken cancellationToken)
    {
        if (time.GetUptime() - _reportedAt < Interval) return;
        var now = Timestamps.Format(time.GetUtcNow());
        var warning = new JsonObject { ["message"] = reason, ["lastTimestamp"] = now };
        var key = new ResourceKey(Event.Resource, Namespace, _name);
        if (await client.MergePatchAsync(key, warning, cancellationToken).OrNullIfNotFound() is null)
        {
            warning["apiVersion"] = "v1";
            warning["kind"] = "Event";
            warning["metadata"] = new JsonObject { ["name"] = _name, ["namespace"] = Namespace };
            warning["involvedObject"] =
                new JsonObject { ["kind"] = "Node", ["name"] = node.Metadata.Name, ["uid"] = node.Metadata.Uid };
            warning["source"] = new JsonObject { ["component"] = "controlplane-agent", ["host"] = node.Metadata.Name };
            warning["type"] = "Warning";
            warning["reason"] = Node.DuplicateAgentReason;
            warning["firstTimestamp"] = now;
            warning["count"] = 1;
            await client.CreateAsync(
                Event.Resource, Namespace, JsonBytes.Of(warning), WriteQuery.Default, cancellationToken);
        }

        _reportedAt = time.GetUptime();
    }
}
