using ControlPlane.Api.Rules;
using static ControlPlane.Api.Rules.TypeWarning;

namespace ControlPlane.Api.Kinds.Services;

/// <summary>Warns about the fields of Services and their endpoints that agents ignore.</summary>
internal static class ServiceWarnings
{
    private const string Spec = "core.v1.ServiceSpec", Endpoint = "discovery.v1.Endpoint";
    private const string NoTopology = "connections go to all ready endpoints; to keep them on the client's node, set "
        + "the Service's internalTrafficPolicy to Local";

    public static readonly TypeWarning[] All =
    [
        About(Spec, "sessionAffinity",
            "the pod is chosen by client IP, without a timeout; a new pod takes over its share of the clients",
            spec => spec.Text("sessionAffinity") == "ClientIP"),
        NoEffect(Spec, "sessionAffinityConfig", "the affinity does not expire",
            spec => spec.Number("sessionAffinityConfig", "clientIP", "timeoutSeconds") != 10800),
        NoEffect(Spec, "externalName", "set the type to ExternalName", spec => spec.Text("type") != "ExternalName"),
        NoEffect(Spec, "trafficDistribution", NoTopology),
        NoEffect(Endpoint, "hints", NoTopology),
        NoEffect(Endpoint, "deprecatedTopology", "use nodeName and zone"),
        About("discovery.v1.EndpointSlice", "addressType",
            "FQDN endpoints get no traffic and no DNS records; use a Service of type ExternalName",
            slice => slice.Text("addressType") == "FQDN"),
    ];
}
