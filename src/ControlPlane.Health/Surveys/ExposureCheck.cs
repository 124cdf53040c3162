using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client;

namespace ControlPlane.Health.Surveys;

/// <summary>
/// Lists what an upgraded cluster exposes until a feature is enabled. A feature that an administrator has disabled by
/// name draws no warning.
/// </summary>
internal static class ExposureCheck
{
    public static Task<List<Finding>> RunAsync(IResourceClient client, CancellationToken cancellationToken) =>
        ObjectReads.RunAsync(stop => ReadAsync(client, stop),
            error => [ObjectReads.NotChecked(error).ToFinding(DoctorCheck.Network)], cancellationToken);

    public static IEnumerable<Finding> OfPodNetwork(ClusterSettings settings)
    {
        if (!settings.IsSet(ClusterFeature.UnprivilegedPorts))
        {
            yield return Warn(ClusterFeature.UnprivilegedPorts, "check that no pod mounts NFS itself",
                "any pod can connect from its node's address and a port below 1024, which NFS exports trust");
        }

        if (!settings.IsSet(ClusterFeature.PrivatePods))
        {
            yield return Warn(ClusterFeature.PrivatePods, "check that no host outside the cluster relies on that",
                "any host on a node's link can route connections to pods and cluster IPs");
        }
    }

    /// <summary>Names the LoadBalancers whose node ports the feature would confine.</summary>
    public static IEnumerable<Finding> OfServices(ClusterSettings settings, IEnumerable<Service> services)
    {
        if (!settings.IsEnabled(ClusterFeature.LoadBalancer)) yield break;
        foreach (var service in services.Where(one => one is { UsesDefaultLoadBalancer: true, IsProxied: true }))
        {
            var ports = service.Spec.Ports.Select(port => port.NodePort).Where(port => port > 0).Distinct().ToList();
            if (ports.Count == 0) continue;
            var despite = service.Spec.LoadBalancerSourceRanges is [_, ..] ? ", whatever its source ranges" : "";
            yield return Warn(ClusterFeature.StrictBalancers, "if clients need that, give it the type NodePort",
                $"service {service.Metadata.Namespace}/{service.Metadata.Name} is also open on all addresses of the "
                + $"nodes, at port {string.Join(", ", ports)}{despite}");
        }
    }

    public static IEnumerable<Finding> OfTcpBalancers(IEnumerable<IngressClassView> classes) =>
        from one in classes
        let listed = one.Metadata.Annotations?.GetValueOrDefault(IngressClassView.ProxyProtocolAnnotation)
        where one.IsBuiltIn && !string.IsNullOrWhiteSpace(listed)
        select Warn(ClusterFeature.StrictBalancers, "check that each sends the header",
            $"the balancers at {listed} are served without a PROXY header, in whose place a visitor can forge one");

    private static async Task<List<Finding>> ReadAsync(IResourceClient client, CancellationToken stop)
    {
        var settings = await client.GetSettingsAsync(stop);
        var findings = OfPodNetwork(settings).ToList();
        if (settings.IsSet(ClusterFeature.StrictBalancers)) return findings;
        var balancers = new ListQuery(null, FieldSelector: "spec.type=LoadBalancer");
        findings.AddRange(OfServices(settings, await client.ListAsync<Service>(balancers, stop)));
        findings.AddRange(OfTcpBalancers(await client.ListAsync<IngressClassView>(ListQuery.All, stop)));
        return findings;
    }

    private static Finding Warn(ClusterFeature feature, string preparation, string problem) => new(
        DoctorCheck.Network, IsError: false, problem,
        $"{preparation}; once all hosts run {feature.Release.Name}, run: controlplane feature enable {feature.Name}");
}
