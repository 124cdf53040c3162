using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

/// <summary>Runs the Gateway API guide with Traefik's binary.</summary>
public sealed class GatewayApiTests(ITestOutputHelper output) : RentedHosts(output)
{
    private static readonly Dictionary<string, string> Plurals = new()
    {
        ["BackendTLSPolicy"] = "backendtlspolicies",
        ["Gateway"] = "gateways",
        ["GatewayClass"] = "gatewayclasses",
        ["GRPCRoute"] = "grpcroutes",
        ["HTTPRoute"] = "httproutes",
        ["ReferenceGrant"] = "referencegrants",
        ["TLSRoute"] = "tlsroutes",
    };

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "gateway")]
    public async Task Traefik_routes_by_a_header_and_writes_the_status()
    {
        var traefik = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_TRAEFIK");
        Assert.SkipWhen(traefik is null, "Traefik is not installed; run .ci/long gateway");
        var program = new JsonObject { ["Entrypoint"] = new JsonArray(traefik) };

        // The shell brings the dynamic loader, which ldd does not list for this binary.
        Hub.Add("library/traefik:v3.7", TestImage.Of(program, [TestImage.Binaries(traefik, "sh")]));
        await Hosts.StartAsync(2);
        await ServeImagesAsync();
        var kubectl = await Kubectl.FindAsync(Kubectl.Newest, kubeconfig: "", Hosts.Scratch);
        var released = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_GATEWAY_CRDS");
        File.WriteAllText(Hosts.PathOn(1, "/run/home/standard-install.yaml"),
            released is null ? string.Join("\n---\n", Plurals.Keys.Select(DefinitionOf)) : File.ReadAllText(released));
        BusyBoxImage.Build().Save(Hosts.PathOn(1, "/run/home/base.tar"), "base:1");
        await AdminAsync($"""
            controlplane setup
            ln -s '{kubectl.BinaryPath}' /run/bin/kubectl; ln -s '{Repository.Root}/samples' .
            for app in shop shop-next; do
              mkdir $app; echo $app > $app/index.html; controlplane deploy $app --from ./base.tar
            done
            """);

        var section = Repository.Read("docs/guides/ingress.md").Split("\n## Use the Gateway API\n")[1];
        var blocks = Regex.Matches(section, "(?s)```sh\n(.*?)\n```");
        Assert.Equal(3, blocks.Count);
        await AdminAsync($"{blocks[0].Groups[1]}\n{blocks[1].Groups[1]}");
        await UntilAsync(2, blocks[2].Groups[1].Value, "^shop\nshop-next\n$");
        await UntilAsync(1, $"{Admin}kubectl get httproute shop -o yaml", "reason: Accepted");
        await UntilAsync(1, $"{Admin}kubectl get gateway public -o yaml", @"value: 10\.0\.0\.1");
    }

    // A stand-in for the published CRD, without its validation and defaults.
    private static string DefinitionOf(string kind) => $$"""
        apiVersion: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
        metadata:
          name: {{Plurals[kind]}}.gateway.networking.k8s.io
          annotations: {api-approved.kubernetes.io: unapproved}
        spec:
          group: gateway.networking.k8s.io
          names: {kind: {{kind}}, plural: {{Plurals[kind]}} }
          scope: {{(kind == "GatewayClass" ? "Cluster" : "Namespaced")}}
          versions:
          - name: v1
            served: true
            storage: true
            subresources: {status: {} }
            schema: &any {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true} }
          - {name: v1beta1, served: true, storage: false, schema: *any}
        """;
}
