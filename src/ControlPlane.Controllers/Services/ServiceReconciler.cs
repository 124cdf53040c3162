using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.Services;

/// <summary>
/// Maintains each Service's EndpointSlices and legacy Endpoints from the pods that match its selector. For a Service
/// without a selector, mirrors the user-managed Endpoints to EndpointSlices.
/// </summary>
public sealed class ServiceReconciler : IReconciler<Service>
{
    private const string SkipMirrorLabel = "endpointslice.kubernetes.io/skip-mirror";

    // Thousands of pods can become ready together, and each sync scans all of the Service's pods, so debounce.
    private static readonly TimeSpan DebounceInterval = TimeSpan.FromMilliseconds(100);

    public static string Name => "endpointslice-controller";

    public static Interest Interest => Interest.For<Service>()
        .Owns<EndpointSlice>()
        .Watches<Endpoints>(endpoints => [new(endpoints.Metadata.Namespace, endpoints.Metadata.Name)])
        .Watches<Pod>(Selecting, DebounceInterval)
        .Watches<Node>();

    public Plan Reconcile(Service resource, World world)
    {
        var plan = new Plan();
        if (resource.Metadata.IsBeingDeleted) return plan;
        if (resource.Spec.Type == "ExternalName")
        {
            // Slices from an earlier type would keep the ingress routing to addresses that other pods may get.
            SlicePacking.DeleteAll(plan, world, resource);
            return plan;
        }

        if (!resource.FollowsPods)
        {
            var written = world.Get<Endpoints>(resource.Metadata.Namespace, resource.Metadata.Name);
            if (written is null || written.Metadata.Labels?.GetValueOrDefault(SkipMirrorLabel) == "true")
            {
                SlicePacking.DeleteAll(plan, world, resource);
            }
            else
            {
                SlicePacking.Sync(plan, world, resource, LegacyEndpoints.Read(written));
            }

            return plan;
        }

        var backends = SelectorIndexes.PodsOf(resource, world)
            .Select(pod => Backend.Of(resource, pod, pod.IsBound ? world.Get<Node>(null, pod.Spec.NodeName!) : null))
            .OfType<Backend>().ToList();
        SlicePacking.Sync(plan, world, resource, [.. backends.Select(backend => backend.ToSlice(resource))]);
        LegacyEndpoints.Sync(plan, world, resource, backends);
        return plan;
    }

    // A pod without an IP address is not a backend. If it has just lost its address, this is also called with its old
    // state.
    private static IEnumerable<ObjectName> Selecting(Pod pod, World world) =>
        SelectorIndexes.ServicesOf(pod, world)
            .Select(service => new ObjectName(service.Metadata.Namespace, service.Metadata.Name));
}
