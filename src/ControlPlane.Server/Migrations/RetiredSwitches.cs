using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Clusters;

namespace ControlPlane.Server.Migrations;

/// <summary>
/// The switches of 0.7 whose behavior is now the only one. Its servers, agents and proxies read a missing key as off,
/// so the keys stay on for as long as that release can run beside this one.
/// </summary>
internal static class RetiredSwitches
{
    public static ImmutableArray<string> Names { get; } =
    [
        "network-policy", "fast-recovery", "tenant-isolation", "runtime-classes", "health-check-ports",
        "volume-scheduling", "reclaim", "early-replacement", "device-plugins", "volume-quotas", "spread-replicas",
        "system-reserved", "job-reclaim", "extended-autoscaling", "lasting-reservations", "balance-services",
        "rebalance-replicas", "borrower-promotion", "dead-connections", "database-roles", "ingress-redirects",
        "whole-gangs", "unprivileged-ports", "strict-balancers", "private-pods", "nginx-https", "gpu-requests",
        "eviction-order", "lost-tasks", "unattached-shells", "registry-shares", "lost-address", "keep-template",
        "queue-parents", "victim-choice", "queue-bounds", "restore-space", "kept-settings", "kept-images",
        "version-level-8",
    ];

    /// <summary>Returns whether <c>feature enable</c> of 0.7 accepted the name of what is now always on.</summary>
    public static bool Includes(string name) => Names.Contains(name)
        || name is "0.2" or "0.3" or "0.4" or "0.5" or "0.6" or "0.7"
        || name is "version-level-4" or "version-level-5" or "version-level-6" or "version-level-7";

    /// <summary>Returns the keys that are still to be turned on, which can be none.</summary>
    public static JsonObject ChangesTo(ClusterSettings settings)
    {
        var data = new JsonObject();
        foreach (var name in Names.Where(name => !settings.IsEnabled(name))) data[name] = "true";

        // It stays a feature, but losing a deleted pod's log must be a choice.
        if (!settings.IsSet(ClusterFeature.LogRetention)) data[ClusterFeature.LogRetention.Name] = "true";
        return data;
    }
}
