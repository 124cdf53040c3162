using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Rules;

/// <summary>Validation of <c>status.loadBalancer</c> in Services and Ingresses.</summary>
internal static class LoadBalancerStatusValidation
{
    public static void Validate(ObjectCheck document)
    {
        foreach (var point in document.ChildOrEmpty("status").ChildOrEmpty("loadBalancer").Items("ingress"))
        {
            point.Syntax("ip", ValueSyntax.IpAddress);
            point.OneOf("ipMode", "Proxy", "VIP");
            point.Syntax("hostname", name => ValueSyntax.IpAddress(name) is null
                ? "must be a DNS name, not an IP address"
                : ObjectNames.Dns1123SubdomainProblem(name));
        }
    }
}
