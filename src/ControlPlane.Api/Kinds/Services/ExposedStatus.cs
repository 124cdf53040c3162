using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Services;

/// <summary>The status of a Service or an Ingress: the addresses at which external clients reach it.</summary>
public sealed record ExposedStatus(LoadBalancerStatus? LoadBalancer = null)
{
    /// <summary>
    /// Deprecated. The annotation in which earlier releases stored <see cref="Served"/> or the current problems. The
    /// controllers remove it, because tools that compare annotations report it as drift.
    /// </summary>
    public const string Annotation = "controlplane.dev/status";

    public const string Served = "Served";

    /// <summary>
    /// The Node annotation in which an agent lists the LoadBalancer Services that it exposes, as
    /// <c>namespace/name</c> separated by commas.
    /// </summary>
    public const string NodeAnnotation = "controlplane.dev/load-balancers";

    /// <summary>The Node annotation with the address of those Services, if that is not the node's own.</summary>
    internal const string AddressAnnotation = "controlplane.dev/load-balancer-address";

    /// <summary>The condition of a Service whose addresses the built-in controller wrote, and may clear.</summary>
    public const string ServedCondition = "controlplane.dev/Served";

    /// <summary>Only a Service has conditions.</summary>
    public IReadOnlyList<Condition>? Conditions { get; init; }

    public static ExposedStatus Of(IReadOnlyList<LoadBalancerIngress> addresses) =>
        new(new LoadBalancerStatus(addresses.Count == 0 ? null : addresses));
}

public sealed record LoadBalancerStatus(IReadOnlyList<LoadBalancerIngress>? Ingress = null);

public sealed record LoadBalancerIngress(
    string? Ip = null, string? Hostname = null, IReadOnlyList<LoadBalancerPort>? Ports = null);

/// <param name="Error">Null if the port is open.</param>
public sealed record LoadBalancerPort(int Port = 0, string Protocol = "TCP", string? Error = null);
