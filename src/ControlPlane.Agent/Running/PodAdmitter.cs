using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Running;

/// <summary>Decides whether a new pod may start on this agent's node. It is the last guard against pods that did not
/// pass the scheduler. Thread-safe.</summary>
internal sealed class PodAdmitter(IResourceClient client, string nodeName)
{
    private readonly Dictionary<string, PodActor> _admitted = [];
    private volatile Node? _node;

    /// <summary>The API has shown the node.</summary>
    public void Learn(Node node) => _node = node;

    /// <summary>Counts a pod that an earlier agent admitted. It is never checked again.</summary>
    public void Adopt(PodActor actor)
    {
        lock (_admitted) _admitted[actor.Uid] = actor;
    }

    /// <summary>The pod's object is gone. The scheduler reuses its resources from that moment, so this does
    /// too.</summary>
    public void Release(string uid)
    {
        lock (_admitted) _admitted.Remove(uid);
    }

    /// <returns>Null: admitted, and counted from now on.</returns>
    public async Task<PodRejection?> AdmitAsync(PodActor actor, CancellationToken cancellationToken)
    {
        if (_node is { } known && TryAdmit(actor, known) is null) return null;

        // A rejection is final, so it must not rest on a copy: the scheduler may have seen a newer label.
        var node = _node = (await client.GetAsync(new(Node.Resource, null, nodeName), cancellationToken)).As<Node>();
        return TryAdmit(actor, node);
    }

    private PodRejection? TryAdmit(PodActor actor, Node node)
    {
        lock (_admitted)
        {
            var others = _admitted.Values
                .Where(other => other != actor && other.State is not { IsOver: true })
                .Select(other => other.Pod).Where(pod => !pod.IsFinished && !pod.Metadata.IsBeingDeleted).ToList();
            var rejection = NodeFit.Check(actor.Pod, node, others);
            if (rejection is null) _admitted[actor.Uid] = actor;
            return rejection;
        }
    }
}
