using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Controllers.Services;

/// <summary>Reads and writes the legacy Endpoints object that has the same name as its Service.</summary>
internal static class LegacyEndpoints
{
    // As in Kubernetes; clients that need more read EndpointSlices.
    private const int AddressesMax = 1000;

    /// <summary>Returns the addresses of a user-managed Endpoints object.</summary>
    public static IReadOnlyList<PackedEndpoint> Read(Endpoints endpoints) =>
    [
        .. endpoints.Subsets.SelectMany(
            subset => subset.Addresses.Select(address => ToSlice(subset, address, isReady: true))
            .Concat(subset.NotReadyAddresses.Select(address => ToSlice(subset, address, isReady: false)))),
    ];

    /// <summary>Plans the writes that bring the Endpoints object in line with the backends.</summary>
    public static void Sync(Plan plan, World world, Service service, IReadOnlyList<Backend> backends)
    {
        var wanted = SubsetsOf(service, backends);
        var labels = ServiceMetadata.LabelsOf(service);
        if (world.Get<Endpoints>(service.Metadata.Namespace, service.Metadata.Name) is not { } present)
        {
            plan.Create(Endpoints.Resource, new()
            {
                ["apiVersion"] = Endpoints.Resource.Kind.ApiVersion,
                ["kind"] = Endpoints.Resource.Kind.Kind,
                ["metadata"] = ServiceMetadata.For(service, service.Metadata.Name, labels),
                ["subsets"] = ToJson(wanted),
            });
            return;
        }

        var patch = new JsonObject();
        if (!wanted.SequenceEqual(present.Subsets, AreEqual)) patch["subsets"] = ToJson(wanted);
        if (ServiceMetadata.Difference(present.Metadata.Labels, labels) is { } metadata) patch["metadata"] = metadata;
        if (patch.Count > 0) plan.Patch(present, patch);
    }

    // Terminating pods are omitted, unless the Service publishes not-ready addresses.
    private static ImmutableArray<EndpointSubset> SubsetsOf(Service service, IReadOnlyList<Backend> backends) =>
    [
        .. backends
            .Where(backend => backend.IsReady || !backend.Pod.Metadata.IsBeingDeleted)
            .Where(backend => backend.Ports.Length > 0 || service.Spec.Ports.IsEmpty)
            .OrderByDescending(backend => backend.IsReady)
            .ThenBy(backend => backend.Pod.Status.PodIP, StringComparer.Ordinal)
            .ThenBy(backend => backend.Pod.Metadata.Name, StringComparer.Ordinal)
            .Take(AddressesMax)
            .GroupBy(backend => PackedEndpoint.KeyOf(backend.Ports))
            .OrderBy(group => group.Key, StringComparer.Ordinal)
            .Select(group => new EndpointSubset
            {
                Addresses = [.. group.Where(backend => backend.IsReady).Select(backend => backend.ToAddress(service))],
                NotReadyAddresses =
                    [.. group.Where(backend => !backend.IsReady).Select(backend => backend.ToAddress(service))],
                Ports = [.. group.First().Ports.Select(port => port with
                {
                    Name = port.Name is { Length: > 0 } ? port.Name : null,
                })],
            }),
    ];

    private static PackedEndpoint ToSlice(EndpointSubset subset, EndpointAddress address, bool isReady)
    {
        ImmutableArray<EndpointPort> ports = [.. subset.Ports.Select(port => port with { Name = port.Name ?? "" })];
        return new(ports, new SliceEndpoint
        {
            Addresses = [address.Ip],
            Conditions = new(isReady, isReady, false),
            Hostname = address.Hostname,
            TargetRef = address.TargetRef,
            NodeName = address.NodeName,
        });
    }

    private static bool AreEqual(EndpointSubset one, EndpointSubset other) => one.Ports.SequenceEqual(other.Ports)
        && one.Addresses.SequenceEqual(other.Addresses) && one.NotReadyAddresses.SequenceEqual(other.NotReadyAddresses);

    private static JsonArray ToJson(ImmutableArray<EndpointSubset> subsets) =>
        JsonSerializer.SerializeToNode(new() { Subsets = subsets }, Endpoints.TypeInfo)?["subsets"]?.DeepClone()
            as JsonArray ?? [];
}
