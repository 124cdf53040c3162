using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Cli.Setup;

/// <summary>
/// The Lease that lets one server's host at a time upgrade its agent. It never expires, so a failure stops the others.
/// It is deleted with its holder's Node.
/// </summary>
internal sealed class UpgradeTurn(IResourceClient client, string host)
{
    private const string Namespace = "kube-system", Name = "controlplane-upgrade";

    /// <summary>Returns null if this host has the turn now, and else the name of the one that has it.</summary>
    public async Task<string?> AcquireAsync(CancellationToken stop)
    {
        while (true)
        {
            if (await client.FindAsync<Lease>(Namespace, Name, stop) is { } held)
            {
                return held.Spec.HolderIdentity == host ? null : held.Spec.HolderIdentity ?? "another host";
            }

            try
            {
                await client.CreateAsync<Lease>(Namespace, await BuildLeaseAsync(stop), stop);
                return null;
            }
            catch (ApiException rejection) when (rejection.IsAlreadyExists)
            {
                // Another host was faster, and is named in the next round.
            }
        }
    }

    /// <summary>Does nothing unless this host has the turn.</summary>
    public async Task ReleaseAsync(CancellationToken stop)
    {
        var held = await client.FindAsync<Lease>(Namespace, Name, stop);
        if (held?.Spec.HolderIdentity == host) await client.DeleteIfExistsAsync(held, stop);
    }

    private async Task<JsonObject> BuildLeaseAsync(CancellationToken stop)
    {
        var metadata = new JsonObject { ["name"] = Name };
        if (await client.FindAsync<Node>(null, host, stop) is { Metadata.Uid: var uid })
        {
            var owner = new JsonObject { ["apiVersion"] = "v1", ["kind"] = "Node", ["name"] = host, ["uid"] = uid };
            metadata["ownerReferences"] = new JsonArray(owner);
        }

        return new() { ["metadata"] = metadata, ["spec"] = new JsonObject { ["holderIdentity"] = host } };
    }
}
