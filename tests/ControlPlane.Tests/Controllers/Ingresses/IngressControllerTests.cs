using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ServiceAccounts;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Controllers.Ingresses;
using ControlPlane.Controllers.Services;
using ControlPlane.IngressProxy.Routing;

namespace ControlPlane.Tests.Controllers.Ingresses;

public sealed class IngressControllerTests
{
    private static readonly ObjectMeta ProxyName =
        new() { Namespace = BuiltInIngress.Namespace, Name = BuiltInIngress.Name, Uid = "proxies" };

    private static readonly DaemonSet Proxies = new() { Metadata = ProxyName };

    private readonly IngressMemory _memory = new();
    private readonly List<(string Ingress, string Reason, string Message)> _events = [];
    private GivenWorld _world = World.Of(Features(), Proxies,
        new ServiceAccount { Metadata = ProxyName },
        new IngressClassView { Metadata = new() { Name = "controlplane" }, Spec = new(BuiltInIngress.Controller) },
        ProxyPod(isReady: true), new Lease
        {
            Metadata = ProxyName with
            {
                Annotations = Map(BuiltInIngress.HttpAnnotation, "10.0.0.1:80")
                    .Add(BuiltInIngress.HttpsAnnotation, "10.0.0.1:443"),
            },
            Spec = new() { HolderIdentity = "pod" },
        });

    [Theory]
    [InlineData("*.shop.test", "login.shop.test", false)]
    [InlineData("login.shop.test", "*.shop.test", false)]
    [InlineData("shop.test", "shop.test", false)]
    [InlineData("*.shop.test", "a.login.shop.test", true)]
    public void A_newcomer_gets_no_host_that_overlaps_with_another_namespaces(
        string first, string second, bool isServed)
    {
        Apply(IngressOf("blue", "secret-name", age: 2, first));
        Apply(IngressOf("red", "web", age: 1, second));
        Assert.Equal((true, isServed), (HasAddress("blue", "secret-name"), HasAddress("red", "web")));
        var conflicts = _events.FindAll(one => one.Reason == "HostConflict");
        Assert.Equal(isServed ? 0 : 1, conflicts.Count);
        Assert.All(conflicts, one => Assert.DoesNotMatch("blue|secret-name", one.Message));
    }

    [Fact]
    public void The_class_nginx_is_served_with_its_feature_until_its_own_controller_is_installed()
    {
        var ingress = IngressOf("blue", "web", age: 1, "shop.test");
        Apply(IngressOf("blue", "other", age: 2, "other.test"));
        Apply(ingress with { Spec = ingress.Spec with { IngressClassName = "nginx" } });
        Assert.False(HasAddress("blue", "web"));
        Assert.EndsWith("feature enable ingress-nginx", Assert.Single(_events, one => one.Ingress == "web").Message);

        Apply(Features() with { Data = Map("ingress", "true").Add("ingress-nginx", "true") });
        Assert.True(HasAddress("blue", "web"));
        Apply(new IngressClassView { Metadata = new() { Name = "nginx" }, Spec = new("k8s.io/ingress-nginx") });
        Assert.False(HasAddress("blue", "web"));
    }

    [Fact]
    public void A_canary_without_a_main_Ingress_or_behind_an_older_one_is_reported()
    {
        Apply(IngressOf("blue", "web", age: 4, "shop.test"), CanaryOf("first", 3, "shop.test"),
            CanaryOf("second", 2, "shop.test"), CanaryOf("stray", 1, "other.test"));
        var unused = _events.Where(one => one.Reason == "UnusedCanary").Select(one => one.Message.Split(';')[0]);
        Assert.Equal(["other.test/ has no main Ingress in this namespace", "shop.test/ has the older canary first"],
            unused.Order(StringComparer.Ordinal));

        static IngressView CanaryOf(string name, int age, string host)
        {
            var ingress = IngressOf("blue", name, age, host);
            var annotations = Map(IngressPolicy.CanaryAnnotation, "true");
            return ingress with { Metadata = ingress.Metadata with { Annotations = annotations } };
        }
    }

    [Fact]
    public void Editing_an_older_Ingress_takes_a_host_only_after_its_owner_has_left()
    {
        Apply(IngressOf("red", "web", age: 2, "red.test"), IngressOf("blue", "web", age: 1, "blue.test"));
        Apply(IngressOf("red", "web", age: 2, "blue.test"));
        Assert.Equal((true, false), (HasAddress("blue", "web"), HasAddress("red", "web")));
        Apply(IngressOf("blue", "web", age: 1, "other.test"));
        Assert.True(HasAddress("red", "web"));
    }

    [Fact]
    public void An_assigned_domain_is_refused_to_others_down_to_a_more_specific_assignment()
    {
        Apply(IngressOf("red", "squat", age: 3, "a.b.shop.test"), IngressOf("red", "rest", age: 3, "*.test", ""));
        Apply(Assigning("blue", "shop.test"), Assigning("green", "pay.shop.test"),
            IngressOf("blue", "web", age: 2, "*.shop.test"), IngressOf("green", "web", age: 1, "pay.shop.test"));
        Assert.False(HasAddress("red", "squat"));
        Assert.True(HasAddress("red", "rest") && HasAddress("blue", "web") && HasAddress("green", "web"));

        // Neither a wildcard nor a rule without a host gets an assigned name that its assignee does not serve.
        var routes = new IngressRoutes(Claims(), [], []);
        Assert.All(["SHOP.test.", "a.b.shop.test"], host => Assert.Null(routes.Match(host, "/").Route));
        Assert.All(["a.test", "a.shop.test", "myshop.test"], host => Assert.NotNull(routes.Match(host, "/").Route));
    }

    [Fact]
    public void An_Ingress_beyond_the_budget_displaces_none_that_is_serving()
    {
        static string[] Hosts(int count) => [.. Enumerable.Range(0, count).Select(i => $"h{i}.test")];
        Apply(IngressOf("red", "old", age: 3, "old.test"), IngressOf("red", "young", age: 2, "young.test"));
        Apply(IngressOf("red", "old", age: 3, Hosts(2499)), IngressOf("blue", "web", age: 1, "h1.test"));
        Assert.True(!HasAddress("red", "old") && HasAddress("red", "young") && HasAddress("blue", "web"));
        Assert.Contains(_events, one => one is ("old", "OverBudget", _));

        Apply(IngressOf("red", "old", age: 3, Hosts(2498)));
        Assert.True(HasAddress("red", "old"));
        Assert.All(Claims().Records(), lease => Assert.InRange(ClaimRecord.EntriesOf(lease).Length, 1, 128 * 1024));
    }

    [Fact]
    public void An_Ingress_that_outgrows_the_budget_loses_no_host_to_another_namespace()
    {
        Apply(IngressOf("blue", "web", age: 2, "shop.test"), IngressOf("red", "web", age: 1, "shop.test", ""));
        Apply(IngressOf("blue", "web", age: 2, [.. Enumerable.Repeat("shop.test", 2500)]));
        Assert.Null(new IngressRoutes(Claims(), [], []).Match("shop.test", "/").Route);
        Apply(IngressOf("blue", "web", age: 2, "shop.test"));
        Assert.True(HasAddress("blue", "web"));
    }

    [Fact]
    public void An_Ingress_that_names_more_Secrets_at_the_same_size_displaces_no_other()
    {
        var old = IngressOf("red", "old", age: 2, "old.test");
        var young = IngressOf("red", "young", age: 1, "y.test");
        Apply(WithTls(old, _ => "shared"), WithTls(young, number => $"young{number}"));
        Apply(WithTls(old, number => $"old{number}"));
        Assert.Equal((false, true), (HasAddress("red", "old"), HasAddress("red", "young")));

        static IngressView WithTls(IngressView one, Func<int, string> nameOf) => one with
        {
            Spec = one.Spec with { Tls = [.. Enumerable.Range(0, 300).Select(n => new IngressTls(null, nameOf(n)))] },
        };
    }

    [Fact]
    public void The_status_lists_only_a_ready_proxy_that_is_not_being_removed()
    {
        Apply(ProxyPod(isReady: false), IngressOf("blue", "web", age: 1, "a.test"));
        Assert.False(HasAddress("blue", "web"));
        Apply(ProxyPod(isReady: true));
        Assert.True(HasAddress("blue", "web"));

        var ingress = _world.Get<IngressView>("blue", "web")!;
        Apply(ingress with { Spec = ingress.Spec with { IngressClassName = "other" } });
        Assert.False(HasAddress("blue", "web"));
        Assert.Null(_world.Get<DaemonSet>(BuiltInIngress.Namespace, BuiltInIngress.Name));

        // The cache still has the deleted DaemonSet.
        _world = _world.With(Proxies).With(ProxyPod(isReady: true)).With(IngressOf("blue", "new", age: 0, "a.test"));
        Assert.DoesNotContain(IngressController.Sweep(_world, _memory).Steps.OfType<PlanStep.Patch>(),
            patch => $"{patch.Body}".Contains("10.0.0.1"));
    }

    [Fact]
    public void A_DaemonSet_with_the_default_strategy_gets_a_surge_and_keeps_its_template()
    {
        DaemonSetUpdateStrategy standard = new() { RollingUpdate = new() { MaxUnavailable = 1, MaxSurge = 0 } };
        _world = _world.With(Proxies with { Spec = new() { UpdateStrategy = standard } })
            .With(IngressOf("blue", "web", age: 1, "a.test"));
        var patch = Assert.Single(IngressController.Sweep(_world, _memory).Steps.OfType<PlanStep.Patch>(),
            step => step.Key.Resource == DaemonSet.Resource);
        Assert.True(JsonNode.DeepEquals(patch.Body, JsonNode.Parse("""
            {"spec": {"updateStrategy": {"type": "RollingUpdate",
              "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}}}
            """)));
    }

    [Fact]
    public void Ingresses_and_Services_lose_the_status_annotation()
    {
        var served = Map(ExposedStatus.Annotation, ExposedStatus.Served);
        var ingress = IngressOf("blue", "web", age: 1, "a.test");
        Apply(ingress with { Metadata = ingress.Metadata with { Annotations = served } });
        Assert.Empty(_world.Get<IngressView>("blue", "web")!.Metadata.Annotations ?? []);

        Node node = new()
        {
            Metadata = new() { Name = "n", Annotations = Map(ExposedStatus.NodeAnnotation, "blue/web") },
            Status = new()
            {
                Addresses = [new() { Type = "InternalIP", Address = "10.0.0.1" }],
                Conditions = [new() { Type = "Ready", Status = "True" }],
            },
        };
        var service = Reconcile(new()
        {
            Metadata = new() { Namespace = "blue", Name = "web", Annotations = served },
            Spec = new() { Type = "LoadBalancer" },
        });
        Assert.Empty(service.Metadata.Annotations ?? []);
        Assert.Equal("10.0.0.1", Assert.Single(service.Status!.LoadBalancer!.Ingress!).Ip);
        var ofDev = Map(ExposedStatus.NodeAnnotation, "blue/web").Add(ExposedStatus.AddressAnnotation, "127.0.0.2");
        node = node with { Metadata = node.Metadata with { Annotations = ofDev } };
        Assert.Equal("127.0.0.2", Assert.Single(Reconcile(service).Status!.LoadBalancer!.Ingress!).Ip);
        node = node with { Status = new() };
        Assert.Equal(ExposedStatus.Of([]), Reconcile(service).Status);

        Service Reconcile(Service before)
        {
            var world = World.Of(node, before);
            return world.After(new LoadBalancerReconciler().Reconcile(before, world)).Get<Service>("blue", "web")!;
        }
    }

    [Theory]
    [InlineData(80, "the LoadBalancer Service edge/traefik;")]
    [InlineData(81, "another process;")]
    public void A_port_that_a_LoadBalancer_holds_is_reported_with_its_Service(int port, string holder)
    {
        Apply(IngressOf("blue", "web", age: 1, "a.test"),
            ProxyPod(isReady: false) with { Spec = new() { NodeName = "n" } },
            LeaseWith(BuiltInIngress.HttpAnnotation, "10.0.0.1:80 port 0.0.0.0:80 is in use by another process"),
            new Node
            {
                Metadata = new() { Name = "n", Annotations = Map(ExposedStatus.NodeAnnotation, "edge/traefik") },
            },
            new Service
            {
                Metadata = new() { Namespace = "edge", Name = "traefik" },
                Spec = new() { Type = "LoadBalancer", Ports = [new() { Port = port }] },
            });
        Assert.Contains(holder, Assert.Single(_events, one => one.Reason == "PortUnavailable").Message);
    }

    [Theory]
    [InlineData("10.0.0.100:6443 standby", "10.0.0.100")]
    [InlineData("10.0.0.100 `keepalived` is missing", "10.0.0.1")]
    [InlineData("10.0.0.99 holder", "10.0.0.1")]
    public void The_floating_address_is_published_only_if_a_proxys_node_can_hold_it(string report, string expected)
    {
        var features = Features();
        var node = new ObjectMeta
        {
            Name = "n",
            Labels = Map(BuiltInIngress.NodeLabel, "true"),
            Annotations = Map(FloatingReport.Annotation, report),
        };
        Apply(IngressOf("blue", "web", age: 1, "a.test"), new Node { Metadata = node },
            ProxyPod(isReady: true) with { Spec = new() { NodeName = "n" } },
            features with { Data = Map("ingress", "true").Add(FloatingAddress.Setting, "10.0.0.100") });
        var addresses = _world.Get<IngressView>("blue", "web")!.Status!.LoadBalancer!.Ingress!;
        Assert.Equal(expected, Assert.Single(addresses).Ip);
    }

    private Lease LeaseWith(string key, string value)
    {
        var lease = _world.Get<Lease>(ProxyName.Namespace, ProxyName.Name)!;
        var annotations = lease.Metadata.Annotations!.ToImmutableDictionary().SetItem(key, value);
        return lease with { Metadata = lease.Metadata with { Annotations = annotations } };
    }

    private static ImmutableDictionary<string, string> Map(string key, string value) =>
        ImmutableDictionary<string, string>.Empty.Add(key, value);

    private static ConfigMap Features() => new()
    {
        Metadata = new() { Namespace = ClusterFeature.Key.Namespace, Name = ClusterFeature.Key.Name },
        Data = Map("ingress", "true"),
    };

    private static Namespace Assigning(string name, string domains) =>
        new() { Metadata = new() { Name = name, Annotations = Map(Namespace.IngressDomainsAnnotation, domains) } };

    private static Pod ProxyPod(bool isReady) => new()
    {
        Metadata = ProxyName with { Uid = "pod", OwnerReferences = [OwnerReference.To(Proxies)] },
        Status = new() { Phase = "Running", Conditions = [new() { Type = "Ready", Status = $"{isReady}" }] },
    };

    private static IngressView IngressOf(string @namespace, string name, int age, params string[] hosts) => new()
    {
        Metadata = new()
        {
            Namespace = @namespace,
            Name = name,
            Uid = $"{@namespace}-{name}",
            CreationTimestamp = DateTimeOffset.UnixEpoch.AddDays(10 - age),
        },
        Spec = new("controlplane",
            Rules: [.. hosts.Select(host => new IngressRule(host,
                new([new("/", "Prefix", new IngressBackend(new IngressServiceBackend("web")))])))]),
    };

    private IngressClaims Claims() => IngressClaims.Of(
        BuiltInIngress.Select(_world.All<IngressView>(), _world.All<IngressClassView>()),
        _world.All<Namespace>(), _world.All<Lease>());

    private bool HasAddress(string @namespace, string name) =>
        _world.Get<IngressView>(@namespace, name)!.Status?.LoadBalancer?.Ingress is [_, ..];

    // The second sweep sees the records of the first.
    private void Apply(params IResource[] objects)
    {
        foreach (var one in objects) _world = _world.With(one);
        for (var sweep = 0; sweep < 2; sweep++)
        {
            var plan = IngressController.Sweep(_world, _memory);
            Assert.Empty(plan.Failures);
            _events.AddRange(
                plan.Steps.OfType<PlanStep.Event>().Select(one => (one.About.Name, one.Reason, one.Message)));
            _world = _world.After(plan);
        }
    }
}
