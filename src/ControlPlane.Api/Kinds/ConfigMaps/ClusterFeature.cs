using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.ConfigMaps;

/// <summary>
/// A cluster-wide switch for behavior that an upgrade must not turn on by itself. A new cluster starts with all
/// features enabled, and an upgraded cluster opts in.
/// </summary>
/// <param name="Name">The feature's key in the ConfigMap <see cref="Key"/>.</param>
public sealed record ClusterFeature(string Name, string Description)
{
    // The initializers below fill this list in the order of their declaration, so it must stay first.
    private static readonly List<ClusterFeature> Rows = [];

    /// <summary>The ConfigMap that holds the switches. An upgraded cluster may lack it.</summary>
    public static ResourceKey Key { get; } = new(ConfigMap.Resource, "kube-system", "controlplane-features");

    public static IReadOnlyList<ClusterFeature> All { get; } = Rows.AsReadOnly();

    public static ClusterFeature Ingress { get; } = Add(ProductRelease.V02, "ingress",
        "Serve Ingresses with the built-in proxy",
        check: "Give other controllers' Ingresses a class");

    public static ClusterFeature LoadBalancer { get; } = Add(ProductRelease.V02, "load-balancer",
        "Expose LoadBalancer Services on the nodes' addresses",
        check: "Check `kubectl get services -A` for ones that must stay private");

    public static ClusterFeature NetworkPolicy { get; } = Add(ProductRelease.V02, "network-policy",
        "Enforce NetworkPolicies",
        check: "Check `kubectl get networkpolicies -A`; Helm charts often install some");

    public static ClusterFeature FastRecovery { get; } = Add(ProductRelease.V02, "fast-recovery",
        "Replace the stateless pods of a failed node within 60 seconds",
        check: "It applies to pods created afterward");

    public static ClusterFeature TenantIsolation { get; } = Add(ProductRelease.V03, "tenant-isolation",
        "Keep one namespace from taking shared rules, ports, hosts or guaranteed capacity",
        check: "A namespace over a network budget keeps what it has, but cannot grow. Disruption budgets and long "
            + "grace periods stop protecting pods that borrow guaranteed capacity. Workloads whose template is too "
            + "large get no new pods. Ingresses beyond their budget, and the younger of two whose hosts overlap "
            + "across namespaces, stop serving");

    public static ClusterFeature RuntimeClasses { get; } = Add(ProductRelease.V03, "runtime-classes",
        "Reject new pods whose runtimeClassName names no RuntimeClass",
        check: "Create a RuntimeClass for each name that workloads use, with that name as its `handler`");

    public static ClusterFeature HealthCheckPorts { get; } = Add(ProductRelease.V03, "health-check-ports",
        "Serve the healthCheckNodePort of LoadBalancer Services on all nodes",
        check: "Anyone who reaches the port sees the Service's name and its number of pods on the node");

    public static ClusterFeature VolumeScheduling { get; } = Add(ProductRelease.V03, "volume-scheduling",
        "Enforce ReadWriteOncePod, and WaitForFirstConsumer for existing volumes",
        check: "New pods that share such a claim stay pending, and so do new claims without a pod");

    public static ClusterFeature Reclaim { get; } = Add(ProductRelease.V03, "reclaim",
        "Run preemptible pods on the CPU and memory that other pods request and leave idle",
        check: "Such pods can be slowed down or evicted at any time. Opt out those that must not be. Waiting "
            + "frameworks start to preempt the pods of queues above their share. Before you roll an agent back, "
            + "delete its revocable pods: an older one counts their requests and may reject regular pods");

    public static ClusterFeature EarlyReplacement { get; } = Add(ProductRelease.V03, "early-replacement",
        "Start replacements for the stateless pods of a node that is silent for seconds",
        check: "Disable it before you roll servers back, so that no node keeps its taint");

    public static ClusterFeature DevicePlugins { get; } = Add(ProductRelease.V03, "device-plugins",
        "Let device plug-ins register with agents, and give their devices to containers",
        check: "Drain GPU nodes before their plug-in first registers. Disabling it takes effect when an agent "
            + "restarts");

    public static ClusterFeature VolumeQuotas { get; } = Add(ProductRelease.V03, "volume-quotas",
        "Enforce the size of new local volumes on nodes that have project quotas",
        check: "Check that claims request what they need. Lift the limits before you roll an agent back: an older "
            + "one cannot raise them");

    internal static ClusterFeature SpreadReplicas { get; } = Add(ProductRelease.V04, "spread-replicas",
        "Spread the replicas of Deployments and StatefulSets over nodes, then zones",
        check: "It applies to pods created afterward. Fewer nodes stay empty");

    internal static ClusterFeature SystemReserved { get; } = Add(ProductRelease.V04, "system-reserved",
        "Reserve 100m of CPU and 256Mi of memory on each node for the agent, the ingress proxy and a server",
        check: "Running pods stay, but the replacements of those that fill a node may no longer fit");

    internal static ClusterFeature JobReclaim { get; } = Add(ProductRelease.V04, "job-reclaim",
        "Do not count a pod that another queue preempts against its Job's backoffLimit",
        check: "Give a Job that must not run twice `backoffLimit: 0`");

    internal static ClusterFeature ExtendedAutoscaling { get; } = Add(ProductRelease.V04, "extended-autoscaling",
        "Autoscale custom kinds, and read metrics from adapters",
        check: "Check `kubectl get hpa -A`: autoscalers with such a target or metric start to scale, also down");

    internal static ClusterFeature LastingReservations { get; } = Add(ProductRelease.V05, "lasting-reservations",
        "Keep capacity reserved for a gang or a large pod while it makes progress, also against its own queue",
        check: "Small pods can wait longer, and capacity stays idle while it is collected");

    internal static ClusterFeature BalanceServices { get; } = Add(ProductRelease.V05, "balance-services",
        "Place long-running pods on the least loaded node, until the cluster is 60% full",
        check: "Fewer nodes stay empty, so a pod that needs a whole node may find none");

    internal static ClusterFeature RebalanceReplicas { get; } = Add(ProductRelease.V05, "rebalance-replicas",
        "Move stateless replicas that share a node when another node has fewer",
        check: "Running pods are replaced, and lose their `emptyDir` and connections. Opt out Deployments that must "
            + "not move. It needs `spread-replicas`");

    internal static ClusterFeature BorrowerPromotion { get; } = Add(ProductRelease.V05, "borrower-promotion",
        "Give a queue's regular capacity to its running borrowers before its new pods",
        check: "A promoted borrower holds regular capacity, so higher tiers must preempt it");

    internal static ClusterFeature DeadConnections { get; } = Add(ProductRelease.V05, "dead-connections",
        "Abort connections to a pod that has left its Service, once its node has been silent for five seconds",
        check: "Such a connection no longer resumes after a partition, so its client must reconnect");

    internal static ClusterFeature DatabaseRoles { get; } = Add(ProductRelease.V05, "database-roles",
        "Give apps a role that is no superuser in new PostgreSQL databases",
        check: "Migrations that create roles or untrusted extensions need `superuser` or `extensions` in Appfile.yaml");

    internal static ClusterFeature LogRetention { get; } = Add(ProductRelease.V05, "log-retention",
        "Keep logs on their node for a week after their pods are gone",
        check: "Deleting a pod no longer erases its log. Each node uses up to 2 GiB. Disabling it erases those logs");

    internal static ClusterFeature IngressRedirects { get; } = Add(ProductRelease.V05, "ingress-redirects",
        "Apply the redirects, rewrites and regular expressions in the annotations of Ingresses",
        check: "Check `kubectl get ingresses -A -o yaml` for nginx's annotations; Helm charts often set some");

    internal static ClusterFeature IngressNginx { get; } = Add(ProductRelease.V06, "ingress-nginx",
        "Serve the class `nginx`, and apply its CORS, body size and header snippets",
        check: "It publishes the Ingresses that `doctor` lists for their class or snippet, and rejects larger uploads");

    internal static ClusterFeature WholeGangs { get; } = Add(ProductRelease.V06, "whole-gangs",
        "Stop a gang with `disruptionMode: all` as a whole, and start it again as a whole",
        check: "When one member is preempted, evicted or fails, the others are deleted too");

    internal static ClusterFeature UsageByUser { get; } = Add(ProductRelease.V06, "usage-by-user",
        "Store each user's part of a queue's usage",
        check: "Whoever may read `queueusages`, by default every team, sees the names and hours of users");

    internal static ClusterFeature UnprivilegedPorts { get; } = Add(ProductRelease.V07, "unprivileged-ports",
        "Never give a pod a source port below 1024 on its node's address",
        check: "A pod that mounts NFS itself, such as a CSI driver without `hostNetwork`, needs `hostNetwork` or an "
            + "`insecure` export");

    internal static ClusterFeature StrictBalancers { get; } = Add(ProductRelease.V07, "strict-balancers",
        "Give a LoadBalancer's node ports its address and source ranges, and require the PROXY header",
        check: "Give the type NodePort to the Services that `doctor` lists, if clients need those ports. Each "
            + "balancer in `proxy-protocol-from` must send the header. A pod waits for a `hostPort` that another "
            + "namespace's LoadBalancer serves");

    internal static ClusterFeature PrivatePods { get; } = Add(ProductRelease.V07, "private-pods",
        "Drop connections that other hosts route to the address of a pod or a Service",
        check: "Hosts outside the cluster, and a node's own VMs and Docker containers, then need a node port, a "
            + "LoadBalancer or an Ingress. The pods of a node without a `spec.podCIDR` wait for one");

    internal static ClusterFeature NginxHttps { get; } = Add(ProductRelease.V07, "nginx-https",
        "Redirect HTTP to HTTPS for the TLS hosts of an Ingress of the class `nginx`",
        check: "Set `ssl-redirect` to `false` where clients need plain HTTP, or an untrusted balancer ends TLS");

    internal static ClusterFeature GpuRequests { get; } = Add(ProductRelease.V07, "gpu-requests",
        "Hide a node's GPUs from a container that requests none, even if its image asks for all",
        check: "A pod that uses GPUs without a request must set `NVIDIA_VISIBLE_DEVICES` in its manifest");

    internal static ClusterFeature EvictionOrder { get; } = Add(ProductRelease.V07, "eviction-order",
        "On a host that is low on memory or disk, evict builds and tasks first, and pods with a claim last",
        check: "A task that uses more than it requests is then evicted before a service that does, and a "
            + "borrower that fills its node counts as a failure of its Job");

    internal static ClusterFeature LostTasks { get; } = Add(ProductRelease.V07, "lost-tasks",
        "Start a task of `job run` again elsewhere once its node has been unreachable for five minutes",
        check: "Its first copy may still run. Give a job that must not run twice `--lost-after never`");

    internal static ClusterFeature UnattachedShells { get; } = Add(ProductRelease.V07, "unattached-shells",
        "End a `job run -it` without a time limit once nobody has been attached for 15 minutes",
        check: "Give such a job `--time` if it must outlive its terminal");

    internal static ClusterFeature RegistryShares { get; } = Add(ProductRelease.V07, "registry-shares",
        "Limit each namespace to half of the registry, unless `--registry-namespace-quota` is set",
        check: "A namespace that has more keeps its images, but cannot push");

    internal static ClusterFeature LostAddress { get; } = Add(ProductRelease.V07, "lost-address",
        "Mark a node as not ready while its host lacks the `--node-ip` that it once held",
        check: "Its pods are evicted as from an unreachable node. Run `doctor --host` on each host first");

    internal static ClusterFeature KeepTemplate { get; } = Add(ProductRelease.V07, "keep-template",
        "Roll a Deployment back by scaling its ReplicaSets, and leave its template alone",
        check: "Its rollout then stays failed until the template changes. Apps of `deploy` are not affected");

    internal static ClusterFeature QueueParents { get; } = Add(ProductRelease.V07, "queue-parents",
        "Accept a Queue whose parent is missing, and let its pods wait for that parent",
        check: "New pods of a queue whose parent was deleted then wait. `status` lists those queues");

    internal static ClusterFeature VictimChoice { get; } = Add(ProductRelease.V07, "victim-choice",
        "Preempt pods that nothing replaces last, and on a different node for each replica",
        check: "Replicas that preempt can take more victims than before");

    internal static ClusterFeature QueueBounds { get; } = Add(ProductRelease.V07, "queue-bounds",
        "Apply a queue's limit to other schedulers' pods, and its maximum run time to every deletion",
        check: "Another scheduler's binding beyond a limit is rejected");

    internal static ClusterFeature RestoreSpace { get; } = Add(ProductRelease.V07, "restore-space",
        "Restore a volume only to a node that has enough free disk space",
        check: "A restore fails if no node has it. Name a node whose file system compresses files with `--node`");

    internal static ClusterFeature KeptSettings { get; } = Add(ProductRelease.V07, "kept-settings",
        "Reject the deletion of the ConfigMaps that hold the feature switches and the address ranges",
        check: "A script that deletes one then needs `--force --grace-period=0`");

    internal static ClusterFeature KeptImages { get; } = Add(ProductRelease.V07, "kept-images",
        "Reject the deletion of an image's last tag while an object refers to its digest",
        check: "A script that deletes such a tag then needs `--force --grace-period=0`");

    /// <summary>Lets the version floor rise to 4. Disabling it does not lower the floor.</summary>
    public static ClusterFeature VersionLevel4 { get; } = AddVersionLevel(ProductRelease.V03, ProductRelease.V02);

    /// <summary>Lets the version floor rise to 5. Disabling it does not lower the floor.</summary>
    internal static ClusterFeature VersionLevel5 { get; } = AddVersionLevel(ProductRelease.V04, ProductRelease.V03);

    /// <summary>Lets the version floor rise to 6. Disabling it does not lower the floor.</summary>
    internal static ClusterFeature VersionLevel6 { get; } = AddVersionLevel(ProductRelease.V05, ProductRelease.V04);

    /// <summary>Lets the version floor rise to 7. Disabling it does not lower the floor.</summary>
    internal static ClusterFeature VersionLevel7 { get; } = AddVersionLevel(ProductRelease.V06, ProductRelease.V05);

    /// <summary>Lets the version floor rise to 8. Disabling it does not lower the floor.</summary>
    internal static ClusterFeature VersionLevel8 { get; } = AddVersionLevel(ProductRelease.V07, ProductRelease.V06);

    /// <summary>The first release whose servers know this feature.</summary>
    internal ProductRelease Release { get; private init; } = ProductRelease.V02;

    /// <summary>What an administrator must check or accept before enabling it.</summary>
    internal string Check { get; private init; } = "";

    /// <summary>Whether it lets the version floor rise. That is irreversible, so no release's switch has it.</summary>
    internal bool IsVersionLevel { get; private init; }

    /// <summary>Returns whether the feature is on. The switch of a version level includes the lower levels.</summary>
    /// <param name="switches">The ConfigMap <see cref="Key"/>, or null if it does not exist.</param>
    public bool IsEnabledIn(ConfigMap? switches) => new ClusterSettings(switches?.Data).IsEnabled(this);

    private static ClusterFeature Add(
        ProductRelease release, string name, string description, string check, bool isVersionLevel = false)
    {
        var feature = new ClusterFeature(name, description)
        {
            Release = release,
            Check = check,
            IsVersionLevel = isVersionLevel,
        };
        Rows.Add(feature);
        return feature;
    }

    private static ClusterFeature AddVersionLevel(ProductRelease release, ProductRelease previous) => Add(
        release, $"version-level-{release.VersionLevel}",
        $"Allow the kinds and formats of {release.Name}; servers can then never roll back to {previous.Name}",
        check: $"Servers can no longer roll back to {previous.Name}, even if you disable it again",
        isVersionLevel: true);
}
