namespace ControlPlane.IngressProxy.Messages;

/// <summary>The feature of a connection on which a listed TCP balancer sent no PROXY protocol header.</summary>
internal sealed class MissingProxyHeader
{
    public const string Message = "this address is listed in controlplane.dev/proxy-protocol-from, but sent no PROXY "
        + "header; turn on the balancer's PROXY protocol, or remove the address from the list";

    public static MissingProxyHeader Instance { get; } = new();
}
