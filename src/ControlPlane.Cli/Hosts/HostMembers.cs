using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Setup;

namespace ControlPlane.Cli.Hosts;

/// <summary>Finds the server on a node's host. Pure.</summary>
internal static class HostMembers
{
    /// <summary>Returns null if there is none, and with an external etcd, whose servers do not vote.</summary>
    /// <param name="node">Null if it has been deleted.</param>
    public static ListedMember? Find(MemberListing listing, string name, Node? node)
    {
        if (listing.VersionFloor is null) return null;
        var namesake = listing.Members.FirstOrDefault(member => member.Name == name);
        if (node is null || node.Metadata.Labels?.ContainsKey(Node.ServerLabel) == true) return namesake;

        // In a cluster that was assembled by hand, only the addresses relate servers and nodes.
        var local = listing.Members.Where(member => member.PeerAddress.Length > 0
            && KnownServerViews.HostOf(member.PeerAddress) == node.InternalAddress).ToList();
        return local is [var only] ? only : local.Find(member => member == namesake);
    }
}
