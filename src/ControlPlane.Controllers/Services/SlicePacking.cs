using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Controllers.Pods;

namespace ControlPlane.Controllers.Services;

/// <summary>Packs the addresses behind a service into EndpointSlices. An address stays in its slice, so that one change
/// rewrites one slice.</summary>
internal static class SlicePacking
{
    // As in Kubernetes: small enough to be sent to every node at each change.
    private const int EndpointsMax = 100;

    public static void Settle(Plan plan, World world, Service service, IReadOnlyList<PackedEndpoint> wanted)
    {
        var slices = ManagedSlices(world, service);
        var drafts = Keep(slices, wanted, out var homeless);
        foreach (var group in homeless.GroupBy(endpoint => endpoint.PortsKey)) Place(drafts, new(group));

        // One slice stays when there is no address: clients then know that the service was looked at.
        if (drafts.Count == 0) drafts.Add(new(null));
        var isAnyFilled = drafts.Exists(draft => draft.Endpoints.Count > 0);
        using var names = PodNames.For(service.Metadata.Name, service.Metadata.Uid, null)
            .FreeIn<EndpointSlice>(world, service, slices).GetEnumerator();
        for (var i = 0; i < drafts.Count; i++)
        {
            var draft = drafts[i];
            if (draft.Slice is not { } slice)
            {
                Invariant.That(names.MoveNext());
                plan.Create(EndpointSlice.Resource, DocumentOf(service, draft, names.Current));
            }
            else if (draft.Endpoints.Count == 0 && (isAnyFilled || i > 0))
            {
                plan.Delete(slice);
            }
            else if (Difference(service, slice, draft) is { } patch)
            {
                plan.Patch(slice, patch);
            }
        }
    }

    /// <summary>Deletes the slices that this controller created for the service.</summary>
    public static void DeleteAll(Plan plan, World world, Service service)
    {
        foreach (var slice in ManagedSlices(world, service)) plan.Delete(slice);
    }

    // Another controller may give its own slices the service as their owner.
    private static List<EndpointSlice> ManagedSlices(World world, Service service) =>
    [
        .. world.OwnedBy<EndpointSlice>(service).Where(slice => !slice.Metadata.IsBeingDeleted
            && slice.Metadata.Labels?.GetValueOrDefault("endpointslice.kubernetes.io/managed-by")
                is null or "endpointslice-controller.k8s.io" or "endpointslicemirroring-controller.k8s.io"),
    ];

    // Leaves every address where it is that is still wanted; the others are homeless.
    private static List<Draft> Keep(
        List<EndpointSlice> slices, IReadOnlyList<PackedEndpoint> wanted, out List<PackedEndpoint> homeless)
    {
        var open = new Dictionary<string, PackedEndpoint>();
        foreach (var endpoint in wanted) open.TryAdd(endpoint.Key, endpoint);
        var drafts = new List<Draft>();
        foreach (var slice in slices)
        {
            var draft = new Draft(slice) { Ports = slice.Ports };
            foreach (var endpoint in slice.Endpoints.Where(endpoint => !endpoint.Addresses.IsEmpty))
            {
                if (open.Remove(new PackedEndpoint(slice.Ports, endpoint).Key, out var now))
                {
                    draft.Endpoints.Add(now.Endpoint);
                }
            }

            drafts.Add(draft);
        }

        homeless = [.. open.Values];
        return drafts;
    }

    // All of them have the same ports. Slices with room come first, then those that have become empty, then new ones.
    private static void Place(List<Draft> drafts, Queue<PackedEndpoint> homeless)
    {
        var (ports, key) = (homeless.Peek().Ports, homeless.Peek().PortsKey);
        foreach (var draft in drafts.Where(
            draft => draft.Endpoints.Count > 0 && PackedEndpoint.KeyOf(draft.Ports) == key))
        {
            Fill(draft);
        }

        while (homeless.Count > 0)
        {
            var draft = drafts.Find(draft => draft.Endpoints.Count == 0);
            if (draft is null) drafts.Add(draft = new(null));
            draft.Ports = ports;
            Fill(draft);
        }

        void Fill(Draft draft)
        {
            while (homeless.Count > 0 && draft.Endpoints.Count < EndpointsMax)
            {
                draft.Endpoints.Add(homeless.Dequeue().Endpoint);
            }
        }
    }

    private static JsonObject DocumentOf(Service service, Draft draft, string name)
    {
        var document = new JsonObject
        {
            ["apiVersion"] = EndpointSlice.Resource.Kind.ApiVersion,
            ["kind"] = EndpointSlice.Resource.Kind.Kind,
            ["metadata"] = ServiceMetadata.For(service, name, LabelsOf(service)),
            ["addressType"] = service.Spec.IpFamilies is ["IPv6", ..] ? "IPv6" : "IPv4",
        };
        foreach (var (field, value) in ContentOf(draft.Endpoints, draft.Ports)) document[field] = value?.DeepClone();
        return document;
    }

    // Null: the slice is as it should be.
    private static JsonObject? Difference(Service service, EndpointSlice slice, Draft draft)
    {
        var patch = new JsonObject();
        var before = ContentOf(slice.Endpoints, slice.Ports);
        foreach (var (field, value) in ContentOf(draft.Endpoints, draft.Ports))
        {
            if (!JsonNode.DeepEquals(value, before[field])) patch[field] = value?.DeepClone();
        }

        if (ServiceMetadata.Difference(slice.Metadata.Labels, LabelsOf(service)) is { } metadata)
        {
            patch["metadata"] = metadata;
        }

        return patch.Count == 0 ? null : patch;
    }

    private static JsonObject ContentOf(IEnumerable<SliceEndpoint> endpoints, ImmutableArray<EndpointPort> ports)
    {
        var typed = JsonSerializer.SerializeToNode(
            new EndpointSlice { Endpoints = [.. endpoints], Ports = ports }, EndpointSlice.TypeInfo)!;
        return new()
        {
            ["endpoints"] = typed["endpoints"]?.DeepClone() ?? new JsonArray(),
            ["ports"] = typed["ports"]?.DeepClone() ?? new JsonArray(),
        };
    }

    private static JsonObject LabelsOf(Service service)
    {
        var labels = ServiceMetadata.LabelsOf(service);
        labels["endpointslice.kubernetes.io/managed-by"] = "endpointslice-controller.k8s.io";
        labels["kubernetes.io/service-name"] = service.Metadata.Name;
        return labels;
    }

    /// <summary>A slice as it will be.</summary>
    /// <param name="slice">Null: it is made anew.</param>
    private sealed class Draft(EndpointSlice? slice)
    {
        public EndpointSlice? Slice => slice;

        public List<SliceEndpoint> Endpoints { get; } = [];

        public ImmutableArray<EndpointPort> Ports { get; set; } = [];
    }
}
