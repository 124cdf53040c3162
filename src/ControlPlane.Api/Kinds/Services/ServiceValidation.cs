using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.Services;

/// <summary>Validation of a Service's spec. Admission checks the cluster IP and node ports as it allocates them.
/// </summary>
internal static class ServiceValidation
{
    public static void Validate(ObjectCheck spec)
    {
        var type = spec.Text("type");
        var isHeadless = spec.Text("clusterIP") == "None";
        if (type == "ExternalName")
        {
            spec.RequireSyntax(
                "externalName", name => ObjectNames.Dns1123SubdomainProblem(name.EndsWith('.') ? name[..^1] : name));
        }
        else if (!isHeadless) spec.Require("ports");

        if (isHeadless && type is "NodePort" or "LoadBalancer")
        {
            spec.Invalid(("clusterIPs", 0), "None", $"may not be set to 'None' for {type} services");
        }

        Ports(spec);
        spec.Labels("selector");
        spec.Syntax("externalIPs", ValueSyntax.RoutableAddress);
        spec.Child("sessionAffinityConfig")?.Child("clientIP")?.Between("timeoutSeconds", 1, 86_400);
        spec.OneOf("trafficDistribution", "PreferClose", "PreferSameZone", "PreferSameNode");
        IpFamilies(spec, hasAddresses: !isHeadless || spec.Has("selector"));
        LoadBalancer(spec);
        if (spec.Has("externalTrafficPolicy") && !ServiceTypes.IsExternal(spec.Value))
        {
            spec.Invalid("externalTrafficPolicy", "may only be set for externally-accessible services");
        }
    }

    private static void Ports(ObjectCheck spec)
    {
        spec.UniqueBy("ports", "name");
        HashSet<(long?, string)> ports = [], nodePorts = [];
        foreach (var port in spec.Items("ports"))
        {
            if (spec.Count("ports") > 1) port.Require("name");
            port.Syntax("name", ObjectNames.Dns1123LabelProblem);
            port.Syntax("appProtocol", ObjectNames.QualifiedNameProblem);
            if (port.Require("port")) port.Port("port");
            port.Port("targetPort");
            if (!ports.Add((port.Number("port"), port.Text("protocol")))) port.Duplicate("");
            if (port.Has("nodePort") && !nodePorts.Add((port.Number("nodePort"), port.Text("protocol"))))
            {
                port.Duplicate("nodePort");
            }
        }
    }

    private static void IpFamilies(ObjectCheck spec, bool hasAddresses)
    {
        spec.OneOf("ipFamilies", "IPv4", "IPv6");
        spec.Unique("ipFamilies");
        if (!hasAddresses) return;
        spec.Syntax("ipFamilies", family => family == "IPv6" ? "not configured on this cluster" : null);
        if (spec.Text("ipFamilyPolicy") == "RequireDualStack")
        {
            spec.Invalid("ipFamilyPolicy", "this cluster is not configured for dual-stack services");
        }
    }

    private static void LoadBalancer(ObjectCheck spec)
    {
        spec.Syntax("loadBalancerClass", ObjectNames.QualifiedNameProblem);
        spec.Syntax("loadBalancerSourceRanges", range => ValueSyntax.Cidr(range.Trim()));
        if (spec.Has("healthCheckNodePort") && !ServiceTypes.HasHealthCheck(spec.Value))
        {
            spec.Invalid("healthCheckNodePort",
                "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'");
        }

        if (spec.Text("type") == "LoadBalancer") return;
        foreach (var field in (ReadOnlySpan<string>)
            ["allocateLoadBalancerNodePorts", "loadBalancerClass", "loadBalancerSourceRanges"])
        {
            if (spec.Has(field)) spec.Forbidden(field, "may only be used when `type` is 'LoadBalancer'");
        }
    }
}
