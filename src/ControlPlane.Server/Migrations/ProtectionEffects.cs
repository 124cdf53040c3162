using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Server.Migrations;

/// <summary>The work that used to run without a protection, and no longer starts (ADR 267).</summary>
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
        new(_ => true, FindUnenforcedPods,
            "a pod that a NetworkPolicy selects no longer starts on a node that cannot enforce it",
            "check that its node has nf_tables and network namespaces, or delete the policy"),
    ];

    private static bool IsLimited(JsonObject node) => node.Items("status", "conditions")
        .Any(condition => condition.Text("type") == "ContainersLimited" && condition.Text("status") == "True");

    // An agent with --runtime process has the same label, but lacks nothing.
    private static bool MayHaveFallenBack(JsonObject node) =>
        node.Text("metadata", "labels", RuntimeLabels.Runtime) == "process" && IsLimited(node);

    private static bool HasRequirement(JsonObject? spec) => spec?.Parent.Deserialize(Pod.TypeInfo) is { } pod
        && pod.Spec.InitContainers.Concat(pod.Spec.Containers)
            .Any(container => PodRequirements.FindUnmet(pod, container) is not null);

    // The condition does not tell what is missing, so all candidates are named.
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
