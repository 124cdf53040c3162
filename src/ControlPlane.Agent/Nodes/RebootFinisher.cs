using System.Threading.Channels;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Nodes;

/// <summary>Returns the node to service after a <see cref="PlannedReboot"/>.</summary>
internal sealed class RebootFinisher(IResourceClient client, TaskSupervisor tasks, TimeProvider time) : IAgentComponent
{
    // The Node is read again, so one pending signal stands for all.
    private readonly Channel<Node> _returned = Channel.CreateBounded<Node>(1);

    public void Start() => tasks.Run("planned-reboot", RunAsync);

    public void OnNodeChanged(Node node)
    {
        if (PlannedReboot.HasReturned(node)) _returned.Writer.TryWrite(node);
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        while (await _returned.Reader.WaitToReadAsync(cancellationToken))
        {
            // The signal stays until the write has succeeded, so that a restart of this task repeats it.
            if (!_returned.Reader.TryPeek(out var seen)) continue;
            await client.RetryOnConflictAsync(seen.ToKey(), async stored =>
            {
                if (stored?.As<Node>() is not { } node || !PlannedReboot.HasReturned(node)) return stored;
                var patch = PlannedReboot.UnmarkPatch(node, time.GetUtcNow());
                return await client.MergePatchAsync(stored.Key, patch, cancellationToken);
            }, cancellationToken);
            _returned.Reader.TryRead(out _);
        }
    }
}
