using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Controllers.Leases;

/// <summary>
/// Deletes the Leases of nodes that no longer exist. A Lease can be created before its Node, so only Leases that have
/// not been renewed for a long time are deleted.
/// </summary>
internal static class LeaseCleanup
{
    public static Plan Sweep(World world, TimeSpan maxAge)
    {
        var plan = new Plan();
        foreach (var lease in world.All<Lease>(NodeLeases.Namespace))
        {
            var renewed = lease.Spec.RenewTime ?? lease.Metadata.CreationTimestamp;
            if (world.Now - renewed > maxAge && world.Get<Node>(null, lease.Metadata.Name) is null)
            {
                plan.Delete(lease);
            }
        }

        return plan;
    }
}
