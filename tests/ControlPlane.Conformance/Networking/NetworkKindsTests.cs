namespace ControlPlane.Conformance.Networking;

/// <summary>kubectl works with Ingresses and NetworkPolicies, and warns about those that have no effect.</summary>
public sealed class NetworkKindsTests(DevServer server) : IClassFixture<DevServer>
{
    [Fact]
    public async Task An_ingress_and_a_policy_are_stored_with_a_warning()
    {
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, server.KubeConfig, server.Scratch);
        var space = "network";
        await kubectl.OkAsync("create", "namespace", space);
        var created = await kubectl.RunAsync(
            "-n", space, "create", "ingress", "web", "--class=traefik", "--rule=web.example.com/*=web:80");
        Assert.Equal("ingress.networking.k8s.io/web created\n", created.Output);
        Assert.Contains("Warning: spec.ingressClassName: there is no IngressClass \"traefik\"", created.Error);
        const string Policy =
            """
            apiVersion: networking.k8s.io/v1
            kind: NetworkPolicy
            metadata:
              name: db
            spec:
              podSelector:
                matchLabels:
                  app: db
              ingress:
              - from:
                - podSelector: {}
            """;
        var applied = await kubectl.RunAsync(["-n", space, "apply", "-f", "-"], Policy);
        Assert.Equal("networkpolicy.networking.k8s.io/db created\n", applied.Output);
        Assert.Contains("Warning: spec: cannot be enforced: no node runs images as root", applied.Error);

        Assert.Matches(
            @"NAME\s+CLASS\s+HOSTS\s+ADDRESS\s+PORTS\s+AGE\s+web\s+traefik\s+web\.example\.com\s+80\s+\d+s",
            await kubectl.OkAsync("-n", space, "get", "ingress"));
        Assert.Matches(
            @"NAME\s+POD-SELECTOR\s+AGE\s+db\s+app=db\s+\d+s", await kubectl.OkAsync("-n", space, "get", "netpol"));
        Assert.Matches(@"web\.example\.com\s+/\s+web:80", await kubectl.OkAsync("-n", space, "describe", "ing", "web"));
        Assert.Contains("PodSelector:     app=db", await kubectl.OkAsync("-n", space, "describe", "netpol", "db"));
        Assert.Matches(@"pathType\s+<string>", await kubectl.OkAsync("explain", "ingress.spec.rules.http.paths"));
        await kubectl.OkAsync("delete", "namespace", space);
    }
}
