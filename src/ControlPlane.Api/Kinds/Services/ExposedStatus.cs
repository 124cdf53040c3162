namespace ControlPlane.Api.Kinds.Services;

/// <summary>The status of a Service or an Ingress: the addresses at which external clients reach it.</summary>
public sealed record ExposedStatus(LoadBalancerStatus? LoadBalancer = null)
{
    /// <summary>
    /// The annotation on objects whose status a built-in controller wrote, and may therefore clear. Its value is
    /// <see cref="Served"/> or a description of the current problems.
    /// </summary>
    public const string Annotation = "controlplane.dev/status";

    public const string Served = "Served";

    /// <summary>
    /// The Node annotation in which an agent lists the LoadBalancer Services that it exposes, as
    /// <c>namespace/name</c> separated by commas.
    /// </summary>
    public const string NodeAnnotation = "controlplane.dev/load-balancers";

    public static ExposedStatus Of(IReadOnlyList<LoadBalancerIngress> addresses) =>
        new(new LoadBalancerStatus(addresses.Count == 0 ? null : addresses));
}

public sealed record LoadBalancerStatus(IReadOnlyList<LoadBalancerIngress>? Ingress = null);

public sealed record LoadBalancerIngress(
    string? Ip = null, string? Hostname = null, IReadOnlyList<LoadBalancerPort>? Ports = null);

/// <param name="Error">Null if the port is open.</param>
public sealed record LoadBalancerPort(int Port = 0, string Protocol = "TCP", string? Error = null);
