using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Replica;

namespace ControlPlane.Server.Migrations;

/// <summary>Names the parts of the cluster that do not run this release yet, and so hold the floor down.</summary>
internal static class FloorHolders
{
    /// <summary>Returns those that are upgraded next: the servers, else the agents, else the proxies.</summary>
    /// <remarks>A server counts even while it is down. An agent or a proxy counts only on a ready node.</remarks>
    public static async Task<List<string>> FindAsync(
        IReadOnlyList<MemberStatus> members, IResourceClient client, CancellationToken stop)
    {
        var servers = members.Where(member => (member.VersionLevel ?? 0) < VersionLevel.Current).ToList();
        if (servers.Count > 0) return servers.ConvertAll(member => $"server {member.Name}");

        var nodes = (await client.ListAsync<Node>(ListQuery.All, stop)).FindAll(node => node.IsReady);
        var agents = nodes.FindAll(
            node => ReleaseVersions.IsBefore(node.Status.NodeInfo?.KubeletVersion, ReleaseVersions.Current));
        if (agents.Count > 0) return agents.ConvertAll(node => $"the agent on {node.Metadata.Name}");

        var readyNames = nodes.Select(node => node.Metadata.Name).ToHashSet();
        var proxies = new List<string>();
        var leases = await client.ListAsync<Lease>(new ListQuery(BuiltInIngress.Namespace), stop);
        foreach (var lease in leases.Where(IsOfEarlierProxy))
        {
            var pod = await client.FindAsync<Pod>(BuiltInIngress.Namespace, lease.Metadata.Name, stop);
            if (pod?.Spec.NodeName is { } node && readyNames.Contains(node)) proxies.Add($"the proxy on {node}");
        }

        return [.. proxies.Distinct()];
    }

    private static bool IsOfEarlierProxy(Lease lease)
    {
        if (!BuiltInIngress.IsProxyObject(lease.Metadata.Namespace, lease.Metadata.Name)) return false;
        var version = lease.Metadata.Annotations?.GetValueOrDefault(BuiltInIngress.VersionAnnotation);
        return version is null || ReleaseVersions.IsBefore(version, ReleaseVersions.Current);
    }
}
