using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.RuntimeClasses;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Health.Objects;

namespace ControlPlane.Server.Migrations;

/// <summary>
/// What happens to existing work when one of the <see cref="RetiredSwitches"/> goes on. The others change only new
/// objects, or what happens after a failure. Where objects cannot show who is affected, all candidates are named.
/// </summary>
internal static class SwitchEffects
{
    private const double ReservedCpuMilli = 100, ReservedMemoryBytes = 256 << 20;

    public static UpgradeEffect[] OfNetwork { get; } =
    [
        Of("network-policy", all => all.Find<NetworkPolicyView>(_ => true),
            "NetworkPolicies start to drop traffic", "check that they admit each connection that is needed"),
        Of("health-check-ports",
            all => all.Find(Service.Resource, one => one.Number("spec", "healthCheckNodePort") > 0),
            "the healthCheckNodePort opens on all nodes, and shows the Service's name", "firewall it if needed"),
        Of("ingress-redirects", all => FindServed(all, one => IngressPolicy.Of(one).Routing is not null),
            "the redirects and rewrites in annotations start to apply", "remove those that you do not want"),
        Of("ingress-redirects", all => FindServed(all, one => IngressPolicy.Of(one, _ => true).Denials.Count > 0),
            "all requests get 403, because an annotation may restrict access", AnnotationProblem.DenialRemedy),
        Of(ClusterFeature.IngressNginx.Name, all => FindServed(all, HasMessageRules),
            "the CORS, body size and header annotations start to apply", "remove those that you do not want"),
        Of("nginx-https", all => FindServed(all, IsRedirectedToHttps),
            "HTTP is redirected to HTTPS, in a loop behind an untrusted balancer that ends TLS",
            $"set {IngressPolicy.Nginx}ssl-redirect to false where plain HTTP is needed"),
        Of("strict-balancers", all => all.Find<Service>(one => HasOpenNodePort(one, all.Settings)),
            "a LoadBalancer's node ports accept only its address and source ranges",
            "give the Service the type NodePort if clients use those ports"),
        Of("strict-balancers", all => all.Find<IngressClassView>(ListsBalancers),
            "requests of a listed balancer fail without the PROXY header", "make each balancer send it"),
        Of("private-pods", all => all.Find(Node.Resource, node => node.Text("spec", "podCIDR").Length > 0),
            "hosts outside the cluster can no longer route connections to pods and cluster IPs",
            "give such clients a node port, a LoadBalancer or an Ingress"),
        Of("unprivileged-ports", all => all.FindWorkloads(MayMountNfs),
            "a pod that mounts NFS itself no longer gets a source port below 1024",
            "give it hostNetwork, or make the export insecure"),
        Of("tenant-isolation", FindSharedHosts,
            "of two Ingresses whose hosts overlap across namespaces, the younger stops serving",
            "keep each host in one namespace"),
    ];

    public static UpgradeEffect[] OfWorkloads { get; } =
    [
        Of("tenant-isolation", FindTenants,
            "namespaces get budgets of ports and rules, templates get a size limit, and disruption budgets stop "
            + "protecting pods that borrow guaranteed capacity", "compare them with docs/reference/limits.md"),
        Of("runtime-classes", FindUnknownRuntimeClasses,
            "new pods are rejected, because their runtimeClassName names no RuntimeClass",
            "create a RuntimeClass with that name as its handler"),
        Of("volume-scheduling", all => all.Find(PersistentVolumeClaim.Resource, IsForOnePod),
            "a second pod of a ReadWriteOncePod claim stays pending", "give each pod its own claim"),
        Of("reclaim", all => all.Find<Queue>(one => one.Spec is { Tier: "preemptible", Revocable: not false }),
            "preemptible pods run on idle capacity, where they can be slowed down or evicted at any time",
            "set revocable: false on a queue that must not borrow"),
        Of("reclaim", all => all.Find<Framework>(_ => true),
            "a waiting framework preempts the pods of queues above their share", "give those queues a guarantee"),
        Of("device-plugins", all => all.FindWorkloads(MountsDevicePlugins),
            "a device plug-in registers, and may hand out a GPU that is in use", "drain its nodes first"),
        Of("system-reserved", FindFullNodes,
            "100m of CPU and 256Mi of memory are reserved, so a pod's replacement may no longer fit",
            "free that much, or set the agent's --system-reserved"),
        Of("extended-autoscaling", all => all.Find(HorizontalPodAutoscaler.Resource, IsExtended),
            "autoscalers of custom kinds or metrics start to scale, also down", "check their minReplicas"),
        Of("rebalance-replicas", FindStackedReplicas,
            "replicas that share a node are replaced on another, and lose their connections and emptyDir",
            "opt out those that must not move; see docs/reference/placement.md"),
        Of("gpu-requests", all => all.Find(Node.Resource, node => AllocatableOf(node).GpuMilli > 0),
            "a container that requests no GPU sees none from its next start",
            "request GPUs, or set NVIDIA_VISIBLE_DEVICES in its manifest"),
        Of("queue-parents", FindOrphanedQueues, "new pods wait, because the parent is missing", "create the parent"),
        Of("queue-bounds", all => all.FindWorkloads(spec => HasOtherScheduler(spec) && HasLimits(all)),
            "another scheduler's binding beyond a queue's limit is rejected", "raise the limit if needed"),
    ];

    private static UpgradeEffect Of(
        string name, Func<CheckedObjects, IEnumerable<string>> find, string effect, string remedy) =>
        new(settings => !settings.IsEnabled(name), find, effect, remedy);

    private static List<IngressView> ServedIn(CheckedObjects all) => all.Settings.IsEnabled(ClusterFeature.Ingress)
        ? BuiltInIngress.Select(all.All<IngressView>(), all.All<IngressClassView>(), all.Settings) : [];

    public static IEnumerable<string> FindServed(CheckedObjects all, Func<IngressView, bool> matches) =>
        ServedIn(all).Where(matches)
            .Select(one => CheckedObjects.NameOf(IngressView.Resource, one.Metadata.Namespace, one.Metadata.Name));

    private static bool HasMessageRules(IngressView ingress) => IngressPolicy.Of(ingress).Messages is not null;

    private static bool IsRedirectedToHttps(IngressView ingress) =>
        ingress.ClassName == BuiltInIngress.NginxClassName && ingress.Spec.Tls is [_, ..]
        && ingress.Metadata.Annotations?.ContainsKey($"{IngressPolicy.Nginx}ssl-redirect") != true;

    private static IEnumerable<string> FindSharedHosts(CheckedObjects all)
    {
        var hosts = ServedIn(all).SelectMany(one => one.Hosts, (one, host) => (one.Metadata.Namespace, Host: host));
        var namespaces = hosts.ToLookup(one => one.Host, one => one.Namespace);
        return FindServed(all, one => one.Hosts.Any(host => namespaces[host].Concat(namespaces[WildcardOf(host)])
            .Any(other => other != one.Metadata.Namespace)));

        static string WildcardOf(string host) => host.Split('.', 2) is [_, var domain] ? $"*.{domain}" : host;
    }

    private static IEnumerable<string> FindTenants(CheckedObjects all) =>
        from item in all[Pod.Resource].Concat(all[Deployment.Resource]).Concat(all[IngressView.Resource])
        where item.Namespace != "kube-system"
        select $"namespace {item.Namespace}";

    private static bool HasOpenNodePort(Service service, ClusterSettings settings) =>
        settings.IsEnabled(ClusterFeature.LoadBalancer) && service is { UsesDefaultLoadBalancer: true, IsProxied: true }
        && service.Spec.Ports.Any(port => port.NodePort > 0);

    private static bool ListsBalancers(IngressClassView one) => one.IsBuiltIn && !string.IsNullOrWhiteSpace(
        one.Metadata.Annotations?.GetValueOrDefault(IngressClassView.ProxyProtocolAnnotation));

    private static bool MayMountNfs(JsonObject? spec) => spec.Flag("hostNetwork") != true
        && spec.Items("containers").Concat(spec.Items("initContainers")).Any(container =>
            container.Flag("securityContext", "privileged") == true
            || container.Texts("securityContext", "capabilities", "add").Contains("SYS_ADMIN"));

    private static IEnumerable<string> FindUnknownRuntimeClasses(CheckedObjects all)
    {
        var known = all[RuntimeClassAdmission.Resource].Select(one => one.Name).Append("").ToHashSet();
        return all.FindWorkloads(spec => !known.Contains(spec.Text("runtimeClassName")));
    }

    private static bool IsForOnePod(JsonObject claim) =>
        claim.Texts("spec", "accessModes").Contains("ReadWriteOncePod");

    private static bool MountsDevicePlugins(JsonObject? spec) => spec.Items("volumes")
        .Any(volume => volume.Text("hostPath", "path").Contains("/device-plugins", StringComparison.Ordinal));

    private static ComputeAmounts AllocatableOf(JsonObject node) =>
        ComputeAmounts.In(node.Object("status", "allocatable"));

    private static IEnumerable<string> FindFullNodes(CheckedObjects all)
    {
        var requests = (
            from pod in all[Pod.Resource].Select(one => one.ToDocument())
            where pod.Text("status", "phase") is not (PodPhase.Succeeded or PodPhase.Failed)
            from container in pod.Items("spec", "containers")
            let amounts = ComputeAmounts.In(container.Object("resources", "requests"))
            select (Node: pod.Text("spec", "nodeName"), Amounts: amounts)
        ).ToLookup(one => one.Node, one => one.Amounts);
        var reserved = new ComputeAmounts(ReservedCpuMilli, ReservedMemoryBytes, 0);
        return all.Find(Node.Resource, node =>
            ComputeAmounts.Sum(requests[node.Text("metadata", "name")]) is var requested && requested != default
            && !AllocatableOf(node).Covers(requested + reserved));
    }

    private static bool IsExtended(JsonObject autoscaler)
    {
        var target = autoscaler.Text("spec", "scaleTargetRef", "apiVersion").Split('/');
        return (target is [var group, _] && !ResourceFacts.HasGroup(group)) || autoscaler.Items("spec", "metrics")
            .Any(metric => metric.Text("type") is not ("Resource" or "ContainerResource"));
    }

    private static IEnumerable<string> FindStackedReplicas(CheckedObjects all)
    {
        if (all[Node.Resource].Count() < 2) return [];
        var stacked = (
            from pod in all[Pod.Resource].Select(one => one.ToDocument())
            where pod.Text("status", "phase") == PodPhase.Running
            group pod by (Owner: OwnerOf(pod).Text("uid"), Node: pod.Text("spec", "nodeName")) into alike
            where alike.Count() > 1
            select alike.Key.Owner
        ).ToHashSet();
        return
            from set in all[ReplicaSet.Resource].Select(one => one.ToDocument())
            where stacked.Contains(set.Text("metadata", "uid")) && OwnerOf(set).Text("kind") == "Deployment"
            let name = OwnerOf(set).Text("name")
            select CheckedObjects.NameOf(Deployment.Resource, set.Text("metadata", "namespace"), name);

        static JsonObject? OwnerOf(JsonObject item) => item.Items("metadata", "ownerReferences").FirstOrDefault();
    }

    private static IEnumerable<string> FindOrphanedQueues(CheckedObjects all)
    {
        var known = all[Queue.Resource].Select(one => one.Name).Append("").Append(Queue.DefaultName).ToHashSet();
        return all.Find(Queue.Resource, queue => !known.Contains(queue.Text("spec", "parent")));
    }

    private static bool HasOtherScheduler(JsonObject? spec) =>
        spec.Text("schedulerName") is not ("" or "default-scheduler");

    private static bool HasLimits(CheckedObjects all) =>
        all.Find(Queue.Resource, queue => queue.Count("spec", "limit") > 0).Any();
}
