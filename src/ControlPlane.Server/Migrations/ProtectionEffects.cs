using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Ingresses;

namespace ControlPlane.Server.Migrations;

/// <summary>The work that used to run without a protection, and now gets it or no longer starts.</summary>
internal static class ProtectionEffects
{
    public static UpgradeEffect[] All { get; } =
    [
        new(_ => true, all => all.Find(Node.Resource, MayHaveFallenBack),
            "an agent that cannot run images no longer runs a pod's command on the host instead",
            $"annotate such pods with {RuntimeLabels.Runtime}: process, or give the agent --runtime process"),
        new(_ => true, all => all.FindWorkloads(HasRequirement),
            "a container no longer starts without a protection or an input that it asks for, such as hostUsers: false",
            "remove the fields under \"Requirements\" in docs/reference/fields.md"),
        new(_ => true, FindGpuNodesBefore,
            "a host process that requests no GPU sees none from its next start",
            "request GPUs, or set NVIDIA_VISIBLE_DEVICES=all in its manifest"),
        new(_ => true, FindUnenforcedPods,
            "a pod that a NetworkPolicy selects no longer starts on a node that cannot enforce it",
            "check that its node has nf_tables and network namespaces, or delete the policy"),
        new(_ => true,
            all => BindingLevelMigration.FindNamespaces(kind => all[kind]).Select(one => $"namespace {one.Name}"),
            "people can run pods there, so it gets the Pod Security level baseline, which rejects new pods that are "
            + "privileged, mount host paths or run as host processes",
            "to keep those, and give these people root on the nodes, first label it "
            + "pod-security.kubernetes.io/enforce=privileged"),
        new(_ => true, all => all.Find<IngressView>(AppGuardReconciler.NeedsGuard),
            "pods of other namespaces can no longer reach the Service of an app with a password or an allowlist, and "
            + "without root its pods no longer start", "add a NetworkPolicy that admits those that must"),
        new(_ => true, all => all.Find<IngressView>(AsksForPasswordOverHttp),
            "HTTP is redirected to HTTPS before the password, in a loop behind an untrusted balancer that ends TLS",
            $"set {IngressPolicy.Nginx}ssl-redirect to false where plain HTTP is needed"),
        new(_ => true, FindConfinedNamespaces,
            "its pods can no longer reach link-local addresses, such as a cloud's metadata service",
            $"if they need the host's credentials, annotate it with {LinkLocalAccess.Annotation}=true"),
        new(_ => true, all => all.Find<Pod>(ListensOnHost),
            "if its host has a firewall that drops by default, as ufw does, that host's pods reach it only through a "
            + "Service's cluster IP, like any port of the host", "allow the port for the pod range in that firewall"),
        new(settings => settings.FloatingAddress is not null,
            all => all.Find<Service>(service => service.UsesDefaultLoadBalancer
                && !FloatingAddress.Serves(all.Settings.FloatingAddress!, service.Spec)),
            "the public floating address no longer serves it",
            "set its loadBalancerIP to that address, or set loadBalancerSourceRanges"),
    ];

    private static IEnumerable<string> FindConfinedNamespaces(CheckedObjects all)
    {
        var labeled = BindingLevelMigration.FindNamespaces(kind => all[kind]).Select(one => one.Name).ToHashSet();
        var used = all.All<Pod>().Where(pod => pod.IsAlive && !UsesHostNetwork(pod))
            .Select(pod => pod.Metadata.Namespace).ToHashSet();
        return all.Find<Namespace>(team => used.Contains(team.Metadata.Name) && !LinkLocalAccess.IsGranted(team)
            && (labeled.Contains(team.Metadata.Name) || !LinkLocalAccess.IsAllowed(team)));
    }

    private static bool UsesHostNetwork(Pod pod) =>
        pod.Spec.HostNetwork == true || pod.Status.PodIP is not null && pod.Status.PodIP == pod.Status.HostIP;

    // Agents do not report whether their host has a firewall, so all candidates are named.
    private static bool ListensOnHost(Pod pod) => pod.IsAlive && pod.Spec.HostNetwork == true
        && pod.Spec.Containers.Any(container => container.Ports.Any())
        && !BuiltInIngress.IsProxyObject(pod.Metadata.Namespace, pod.Metadata.Name);

    private static bool AsksForPasswordOverHttp(IngressView ingress) =>
        ingress.Spec.Tls is [_, ..] && IngressPolicy.Of(ingress).BasicAuth is not null
        && ingress.Metadata.Annotations?.ContainsKey($"{IngressPolicy.Nginx}ssl-redirect") != true;

    // Only this release's agents report the condition.
    private static IEnumerable<string> FindGpuNodesBefore(CheckedObjects all) => all.Find<Node>(node =>
        node.Status.Capacity?.ContainsKey("nvidia.com/gpu") == true
        && node.Status.Conditions.Find(GpuUse.NodeCondition) is null
        && node.Metadata.Labels?.GetValueOrDefault(RuntimeLabels.Runtime) is "process" or "images");

    private static bool IsLimited(JsonObject node) => node.Items("status", "conditions")
        .Any(condition => condition.Text("type") == "ContainersLimited" && condition.Text("status") == "True");

    // An agent with --runtime process has the same label, and may lack something else. Agents of 0.7 report what they
    // lack only in the message.
    private static bool MayHaveFallenBack(JsonObject node) =>
        node.Text("metadata", "labels", RuntimeLabels.Runtime) == "process"
        && node.Items("status", "conditions").Any(condition => condition.Text("type") == "ContainersLimited"
            && condition.Text("message").Contains("cannot run images", StringComparison.Ordinal));

    private static bool HasRequirement(JsonObject? spec) => spec?.Parent.Deserialize(Pod.TypeInfo) is { } pod
        && pod.Spec.InitContainers.Concat(pod.Spec.Containers)
            .Any(container => PodRequirements.FindUnmet(pod, container) is not null);

    // The condition does not report what is missing, so all candidates are named.
    private static IEnumerable<string> FindUnenforcedPods(CheckedObjects all)
    {
        var limited = all[Node.Resource].Where(node => IsLimited(node.ToDocument())).Select(node => node.Name);
        var nodes = limited.ToHashSet();
        var policies = all.All<NetworkPolicyView>().ToLookup(policy => policy.Metadata.Namespace);
        return all.Find<Pod>(pod => pod.IsAlive && pod.Spec.HostNetwork != true
            && nodes.Contains(pod.Spec.NodeName ?? "") && policies[pod.Metadata.Namespace]
                .Any(policy => policy.Spec.PodSelector?.Matches(pod.Metadata.Labels) != false));
    }
}
