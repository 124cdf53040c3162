using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Kinds.Services;

/// <summary>Determines which fields of a Service's spec apply to its type.</summary>
public static class ServiceTypes
{
    /// <summary>Returns whether the Service needs a <c>healthCheckNodePort</c>.</summary>
    public static bool HasHealthCheck(JsonObject spec) =>
        IsLoadBalancer(spec) && spec.Text("externalTrafficPolicy") == "Local";

    internal static bool IsExternal(JsonObject spec) => spec.Text("type") is "NodePort" or "LoadBalancer"
        || (spec.Text("type") == "ClusterIP" && spec.Count("externalIPs") > 0);

    /// <summary>After a change of type, drops the fields that only the old type uses, unless the client changed them
    /// too. Most of them are defaults that the client never wrote.</summary>
    internal static void DropObsoleteFields(JsonObject spec, JsonObject before)
    {
        Drop("externalTrafficPolicy", IsExternal);
        Drop("healthCheckNodePort", HasHealthCheck);
        Drop("allocateLoadBalancerNodePorts", IsLoadBalancer);
        Drop("loadBalancerClass", IsLoadBalancer);
        Drop("internalTrafficPolicy", one => one.Text("type") != "ExternalName");

        void Drop(string field, Func<JsonObject, bool> applies)
        {
            if (!applies(before) || applies(spec)) return;
            if (JsonNode.DeepEquals(spec[field], before[field])) spec.Remove(field);
        }
    }

    private static bool IsLoadBalancer(JsonObject spec) => spec.Text("type") == "LoadBalancer";
}
