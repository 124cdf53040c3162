using System.Text.Json;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Ingresses;

/// <summary>
/// Keeps other namespaces from passing an app's password or allowlist through its Service, with a NetworkPolicy that
/// admits only the app's namespace and the ingress of each node (ADR 269).
/// </summary>
public sealed class AppGuardReconciler : IReconciler<IngressView>
{
    private const string Suffix = ".access";
    private const string Web = "web";

    public static string Name => "app-guard-controller";

    public static Interest Interest => Interest.For<IngressView>(ingress => AppOf(ingress) is not null)
        .Owns<NetworkPolicyView>()
        .Watches<NetworkPolicyView>((policy, world) => GuardedIn(world, policy.Metadata.Namespace))
        .Watches<Node>((_, world) => GuardedIn(world, null), debounce: TimeSpan.FromSeconds(1))
        .Watches<IngressClassView>((_, world) => GuardedIn(world, null))
        .Watches<Deployment>().Watches<ConfigMap>();

    /// <summary>Returns whether the Ingress is an app's, and admits only some visitors.</summary>
    public static bool NeedsGuard(IngressView ingress) => AppOf(ingress) is not null
        && IngressPolicy.Of(ingress) is { BasicAuth: not null } or { Allowlist: not null } or { ForwardAuth: not null };

    public Plan Reconcile(IngressView resource, World world)
    {
        var plan = new Plan();
        if (AppOf(resource) is not { } app) return plan;

        // Another controller's pods would be cut off.
        var isServed = BuiltInIngress.Select([resource], world.All<IngressClassView>(), world.Settings).Count > 0;
        if (!isServed || !NeedsGuard(resource)) return plan.Own(resource);

        // Policies add up, so a new one for pods that are isolated already would admit connections that are denied.
        var name = resource.Metadata.Name + Suffix;
        var exists = world.OwnedBy<NetworkPolicyView>(resource).Any(policy => policy.Metadata.Name == name);
        var isolating = FindIsolating(resource.Metadata.Namespace, app, world).ToList();
        if (!exists && isolating.Count > 0) return plan.Own(resource);

        // A later policy that admits something adds to this one, but a default-deny must close the pods.
        if (isolating.Exists(policy => policy.Spec.Ingress is not [_, ..])) return plan.Own(resource);
        return plan.Own(resource, PolicyOf(name, app, world));
    }

    private static string? AppOf(IngressView ingress) => ingress.Metadata.Labels?.GetValueOrDefault(AppLabels.App);

    private static IEnumerable<ObjectName> GuardedIn(World world, string? @namespace) =>
        world.All<IngressView>(@namespace).Where(NeedsGuard)
            .Select(ingress => new ObjectName(ingress.Metadata.Namespace, ingress.Metadata.Name));

    private static Dictionary<string, string> WebLabelsOf(string app) =>
        new() { [AppLabels.App] = app, [AppLabels.Process] = Web };

    private static IEnumerable<NetworkPolicyView> FindIsolating(string? @namespace, string app, World world)
    {
        // A user may have added labels to the template.
        var labels = WebLabelsOf(app);
        var template = world.Get<Deployment>(@namespace, $"{app}-{Web}")?.Spec.Template.Raw;
        if (template?.TryGetProperty("metadata", out var metadata) == true
            && metadata.TryGetProperty("labels", out var own) && own.ValueKind == JsonValueKind.Object)
        {
            foreach (var label in own.EnumerateObject()) labels[label.Name] = $"{label.Value}";
        }

        return world.All<NetworkPolicyView>(@namespace).Where(policy =>
            policy.Spec.PolicyTypes?.Contains("Ingress") != false && policy.Spec.PodSelector?.Matches(labels) != false);
    }

    // A proxy's connections to the pods of another node come from the first address of its own node's range.
    private static NetworkPolicyView PolicyOf(string name, string app, World world)
    {
        var proxies =
            from node in world.All<Node>()
            let range = ApiAddresses.Ipv4Range(node.Spec.PodCIDR)
            where range is not null
            orderby node.Metadata.Name
            select new NetworkPolicyPeer(IpBlock: new NetworkPolicyIpBlock($"{range.Value.BaseAddress}/32"));
        var ownNamespace = new NetworkPolicyPeer(PodSelector: new LabelSelectorSpec());
        var rule = new NetworkPolicyRule(From: [ownNamespace, .. proxies]);
        return new()
        {
            Metadata = new() { Name = name },
            Spec = new(new LabelSelectorSpec { MatchLabels = WebLabelsOf(app) }, ["Ingress"], [rule]),
        };
    }
}
