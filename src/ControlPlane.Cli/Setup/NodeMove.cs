using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Setup;

/// <summary>Lets this host's agent take its Node at the address that a person has named (ADR 247).</summary>
internal static class NodeMove
{
    public const string CopyRemedy = "If this host is a copy, run: controlplane setup --new-host";

    /// <summary>Does nothing if the Node has that address. Restarts the agent otherwise.</summary>
    /// <exception cref="UserException">The Node is that of a successor, or its agent responds elsewhere.</exception>
    public static async Task PermitAsync(SetupState host, Cluster cluster, CancellationToken stop)
    {
        var node = await cluster.Client.FindAsync<Node>(null, host.Name, stop);
        if (node is null || node.InternalAddress == host.Address) return;
        if (OwnNode.Of(host).IsOfAnotherAgent(node))
        {
            throw new UserException($"nothing was changed, because the node {host.Name} is now another host, at "
                + $"{node.InternalAddress}. To join with this one, run: controlplane setup --new-host");
        }

        // Then any agent that responds is on another host.
        await HostService.StopAsync("agent");
        try
        {
            if ((await LiveAgents.ReadAsync(cluster.Connection, host.Name, stop)).Count > 0)
            {
                throw new UserException($"nothing was changed, because the agent of {host.Name} still responds at "
                    + $"{node.InternalAddress}. {CopyRemedy}");
            }

            var annotations = new JsonObject { [Node.HeldAddressAnnotation] = null };
            var patch = new JsonObject { ["metadata"] = new JsonObject { ["annotations"] = annotations } };
            await cluster.Client.MergePatchAsync(node.ToKey(), patch, stop);
        }
        finally
        {
            await HostService.ResumeAsync("agent");
        }
    }
}
