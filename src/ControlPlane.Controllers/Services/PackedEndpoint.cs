using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Controllers.Services;

/// <summary>An endpoint to be placed in an EndpointSlice, with the ports that the slice must have.</summary>
internal readonly record struct PackedEndpoint(ImmutableArray<EndpointPort> Ports, SliceEndpoint Endpoint)
{
    /// <summary>A key that is equal for equal port lists.</summary>
    public string PortsKey => KeyOf(Ports);

    /// <summary>
    /// A key that is equal for the same pod or address with the same ports, regardless of its conditions.
    /// </summary>
    public string Key => $"{Endpoint.TargetRef?.Uid ?? Endpoint.Addresses[0]} {PortsKey}";

    public static string KeyOf(ImmutableArray<EndpointPort> ports) =>
        string.Join(',', ports.Select(port => $"{port.Name}:{port.Port}/{port.Protocol}/{port.AppProtocol}"));
}
