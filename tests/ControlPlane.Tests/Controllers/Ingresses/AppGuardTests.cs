using System.Text.Json;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Controllers.Ingresses;
using ControlPlane.Tests.ApiServer.Writes;

namespace ControlPlane.Tests.Controllers.Ingresses;

public sealed class AppGuardTests
{
    private const string Password = $"{IngressPolicy.Nginx}auth-type: basic, {IngressPolicy.Nginx}auth-secret: a";

    private static readonly NetworkPolicyView DefaultDeny =
        Parse<NetworkPolicyView>("metadata: {name: deny, namespace: team}, spec: {policyTypes: [Ingress]}");

    private readonly GivenWorld _cluster = World.Of(NodeOf(1), Parse<IngressClassView>(
        $"metadata: {{name: controlplane}}, spec: {{controller: {BuiltInIngress.Controller}}}"));

    [Fact]
    public void A_password_admits_only_the_namespace_and_the_proxy_of_each_node_until_it_is_removed()
    {
        var world = Reconcile(_cluster.With(IngressOf(Password)));
        Assert.Equal(["namespace", "10.244.1.0/32"], PeersIn(world));

        // A later policy that admits something adds to it.
        var metrics = Parse<NetworkPolicyView>("metadata: {name: metrics, namespace: team}, "
            + "spec: {policyTypes: [Ingress], ingress: [{from: [], ports: [{port: 9090}]}]}");
        world = Reconcile(world.With(NodeOf(2)).With(metrics));
        Assert.Equal(["namespace", "10.244.1.0/32", "10.244.2.0/32"], PeersIn(world));

        Assert.Empty(PeersIn(Reconcile(world.With(IngressOf("")))));
    }

    [Fact]
    public void A_password_admits_nothing_that_a_policy_denies() =>
        Assert.Empty(PeersIn(Reconcile(_cluster.With(DefaultDeny).With(IngressOf(Password)))));

    [Fact]
    public void A_later_default_deny_closes_what_the_password_had_admitted()
    {
        var world = Reconcile(_cluster.With(IngressOf(Password)));

        Assert.Empty(PeersIn(Reconcile(world.With(DefaultDeny))));
    }

    [Fact]
    public void The_pods_of_another_ingress_controller_are_not_cut_off() =>
        Assert.Empty(PeersIn(Reconcile(_cluster.With(IngressOf(Password, "traefik")))));

    [Fact]
    public void A_host_with_a_certificate_asks_for_no_password_over_HTTP()
    {
        Assert.Equal("shop.test", IngressPolicy.Of(IngressOf(Password)).Routing?.HttpsHosts?.Single());
        Assert.Null(IngressPolicy.Of(IngressOf("")).Routing);
    }

    private static T Parse<T>(string members) where T : class, IResource<T> =>
        TestPipeline.Parse(members).Deserialize(T.TypeInfo)!;

    private static Node NodeOf(int number) =>
        Parse<Node>($"metadata: {{name: n{number}}}, spec: {{podCIDR: 10.244.{number}.0/24}}");

    private static IngressView IngressOf(string annotations, string className = "controlplane") => Parse<IngressView>(
        $"metadata: {{name: shop, namespace: team, uid: u, annotations: {{{annotations}}}, labels: "
        + $"{{controlplane.dev/app: shop}}}}, spec: {{ingressClassName: {className}, "
        + "tls: [{hosts: [shop.test], secretName: tls}]}");

    private static GivenWorld Reconcile(GivenWorld world) =>
        world.After(new AppGuardReconciler().Reconcile(world.Get<IngressView>("team", "shop")!, world));

    private static IEnumerable<string> PeersIn(GivenWorld world) =>
        from policy in world.All<NetworkPolicyView>()
        where policy.Metadata.Name == "shop.access"
        from rule in policy.Spec.Ingress ?? []
        from peer in rule.From!
        select peer.IpBlock?.Cidr ?? (peer is { PodSelector: not null, NamespaceSelector: null } ? "namespace" : "?");
}
