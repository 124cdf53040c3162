using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Services;

/// <summary>A pod that backs a Service.</summary>
/// <param name="Zone">The zone of its node, or null if unknown.</param>
/// <param name="Ports">The Service's ports, resolved for this pod. Named ports that the pod lacks are omitted.</param>
/// <param name="IsReady">Whether it accepts new connections.</param>
internal sealed record Backend(Pod Pod, string? Zone, ImmutableArray<EndpointPort> Ports, bool IsReady)
{
    /// <summary>Whether it counts as ready and serving although its pod does not.</summary>
    public bool IsLastResort { get; init; }

    /// <summary>Returns null if the pod has no IP address or has finished.</summary>
    /// <param name="node">The pod's node, or null if the pod is unbound or the node was deleted.</param>
    public static Backend? Of(Service service, Pod pod, Node? node)
    {
        if (pod.IsFinished || string.IsNullOrEmpty(pod.Status.PodIP)) return null;
        var isReady = service.Spec.PublishNotReadyAddresses == true || (pod.IsReady && !pod.Metadata.IsBeingDeleted);
        var ports = service.Spec.Ports.Select(port => PortOf(pod, port)).OfType<EndpointPort>();
        return new(pod, node?.Metadata.Labels?.GetValueOrDefault(Spreading.ZoneLabel), [.. ports], isReady);
    }

    public PackedEndpoint ToSlice(Service service) => new(Ports, new SliceEndpoint
    {
        Addresses = [Pod.Status.PodIP!],
        Conditions = new(IsReady, Pod.IsReady || IsLastResort, Pod.Metadata.IsBeingDeleted),
        Hostname = HostnameIn(service),
        TargetRef = Reference,
        NodeName = Pod.Spec.NodeName,
        Zone = Zone,
    });

    public EndpointAddress ToAddress(Service service) => new()
    {
        Ip = Pod.Status.PodIP!,
        Hostname = HostnameIn(service),
        NodeName = Pod.Spec.NodeName,
        TargetRef = Reference,
    };

    private ObjectReference Reference => new()
    {
        Kind = Pod.Resource.Kind.Kind,
        Namespace = Pod.Metadata.Namespace,
        Name = Pod.Metadata.Name,
        Uid = Pod.Metadata.Uid,
    };

    // Returns the pod's hostname within a headless Service.
    private string? HostnameIn(Service service) =>
        Pod.Spec.Hostname is { Length: > 0 } hostname && Pod.Spec.Subdomain == service.Metadata.Name ? hostname : null;

    private static EndpointPort? PortOf(Pod pod, ServicePort port)
    {
        var protocol = port.Protocol ?? "TCP";
        var number = port.TargetPort switch
        {
            { Text: { } name } => NumberOf(pod, name, protocol),
            { Number: 0 } => port.Port,
            { Number: var given } => given,
        };
        return number is { } found
            ? new() { Name = port.Name ?? "", Port = found, Protocol = protocol, AppProtocol = port.AppProtocol }
            : null;
    }

    private static int? NumberOf(Pod pod, string name, string protocol) => pod.Spec.Containers
        .Concat(pod.Spec.InitContainers.Where(container => container.RestartPolicy == "Always"))
        .SelectMany(container => container.Ports)
        .FirstOrDefault(port => port.Name == name && (port.Protocol ?? "TCP") == protocol)?.Port;
}
