using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer.Authorization;

namespace ControlPlane.Tests.ApiServer.Security;

/// <summary>The agent of node n1 accesses objects of n1 and of n2.</summary>
public sealed class NodeRestrictionTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Theory]
    [InlineData("worker-1", "worker-1", true)]
    [InlineData("worker-1", "worker-10", false)]
    [InlineData("sim-*", "sim-00042", true)]
    [InlineData("sim-*", "sim-130000", true)]
    [InlineData("sim-*", "sim-1", false)]
    [InlineData("sim-*", "sim-0000x", false)]
    [InlineData("sim-*", "other-00042", false)]
    [InlineData("", "", false)]
    public void A_scope_covers_its_node_or_its_numbered_nodes(string pattern, string node, bool isCovered) =>
        Assert.Equal(isCovered, new NodeScope(pattern).Covers(node));

    [Fact]
    public async Task An_agent_sees_and_changes_the_pods_of_its_node_only()
    {
        var space = await server.NewNamespaceAsync();
        await CreatePodAsync(space, "mine", "n1");
        await CreatePodAsync(space, "theirs", "n2");
        using var agent = server.Client(ServerFixture.NodeToken);
        var pods = $"/api/v1/namespaces/{space}/pods";

        foreach (var query in (string[])["", "?fieldSelector=spec.nodeName!=", "?resourceVersion=0"])
        {
            var (_, list) = await ServerFixture.SendAsync(agent, "GET", pods + query);
            Assert.Equal(["mine"], list!["items"]!.AsArray().Select(pod => pod!["metadata"]!["name"]!.ToString()));
        }

        const string Status = """{"status":{"phase":"Running"}}""";
        const string Merge = "application/merge-patch+json";
        Assert.Equal(200, (await ServerFixture.SendAsync(agent, "PATCH", $"{pods}/mine/status", Status, Merge)).Code);
        Assert.Equal(403, (await ServerFixture.SendAsync(agent, "PATCH", $"{pods}/theirs/status", Status, Merge)).Code);
        var (code, rejection) = await ServerFixture.SendAsync(agent, "DELETE", $"{pods}/theirs");
        Assert.Equal(403, code);
        Assert.Equal(
            "pods \"theirs\" is forbidden: the pod is not bound to n1, the node of this agent",
            rejection!["message"]!.ToString());
        Assert.Equal(200, (await ServerFixture.SendAsync(agent, "DELETE", $"{pods}/mine")).Code);
    }

    [Fact]
    public async Task An_agent_accesses_only_the_CSI_objects_and_secrets_of_its_own_volumes()
    {
        const string Storage = "/apis/storage.k8s.io/v1";
        var team = await server.NewNamespaceAsync();
        var system = await server.NewNamespaceAsync();
        var space = $"/api/v1/namespaces/{team}";
        var secrets = $"/api/v1/namespaces/{system}/secrets";
        using var agent = server.Client(ServerFixture.NodeToken);
        await CreateAsync(secrets, "controller", "type: Opaque");
        foreach (var (name, volume, node) in new[] { ("a", "a", "n1"), ("b", "b", "n2"), ("unbound", "b", "n1") })
        {
            var claim = await CreateAsync($"{space}/persistentvolumeclaims", name,
                $"spec: {{accessModes: [ReadWriteOnce], volumeName: {volume}, "
                    + "resources: {requests: {storage: 1}}}");
            await CreateAsync($"{space}/pods", name, $$"""
                spec: {nodeName: {{node}}, containers: [{name: c, image: i}], imagePullSecrets: [{name: controller}],
                  volumes: [{name: v, persistentVolumeClaim: {claimName: {{name}} } }]}
                """);
            if (name != volume) continue;
            await CreateAsync(secrets, name, "type: Opaque");
            await CreateAsync("/api/v1/persistentvolumes", name, $$"""
                spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1},
                  claimRef: {namespace: {{team}}, name: {{name}}, uid: "{{claim["metadata"]!["uid"]}}"},
                  csi: {driver: d, volumeHandle: {{name}}, nodeStageSecretRef: {namespace: {{system}}, name: {{name}} },
                    controllerPublishSecretRef: {namespace: {{system}}, name: controller} } }
                """);
            await CreateAsync($"{Storage}/volumeattachments", name,
                $"spec: {{attacher: d, nodeName: {node}, source: {{persistentVolumeName: {name}}}}}");
        }

        await ExpectAsync(200, "GET", $"{secrets}/a?pod={team}/a");
        await ExpectAsync(403, "GET", $"{secrets}/controller?pod={team}/a");
        await ExpectAsync(403, "GET", $"{secrets}/b?pod={team}/b");
        await ExpectAsync(403, "GET", $"{secrets}/b?pod={team}/unbound");
        await ExpectAsync(200, "GET", $"{Storage}/volumeattachments/a");
        await ExpectAsync(403, "GET", $"{Storage}/volumeattachments/b");
        await ExpectAsync(200, "PATCH", $"{space}/persistentvolumeclaims/a/status", "status: {capacity: {storage: 2}}");
        await ExpectAsync(403, "PATCH", $"{space}/persistentvolumeclaims/b/status", "status: {capacity: {storage: 2}}");
        await ExpectAsync(403, "PATCH", $"{space}/persistentvolumeclaims/a/status", "status: {phase: Lost}");
        await ExpectAsync(201, "POST", $"{Storage}/csinodes", "{metadata: {name: n1}, spec: {drivers: []}}");
        await ExpectAsync(403, "POST", $"{Storage}/csinodes", "{metadata: {name: n2}, spec: {drivers: []}}");
        await ExpectAsync(403, "PATCH", $"{Storage}/csinodes/n2", "spec: {}");

        static string Json(string yaml) => Agent.Runtimes.RuntimeNode.Parse(yaml).ToJsonString();

        async Task<JsonNode> CreateAsync(string path, string name, string yaml)
        {
            var (code, body) = await server.SendAsync("POST", path, Json($"metadata: {{name: {name}}}\n{yaml}"));
            Assert.True(code == 201, $"{body}");
            return body!;
        }

        async Task ExpectAsync(int code, string method, string path, string? yaml = null) => Assert.Equal(code,
            (await ServerFixture.SendAsync(agent, method, path, yaml is null ? null : Json(yaml),
                method == "PATCH" ? "application/merge-patch+json" : "application/json")).Code);
    }

    [Fact]
    public async Task An_agents_watch_omits_the_pods_of_other_nodes()
    {
        var space = await server.NewNamespaceAsync();
        await CreatePodAsync(space, "theirs", "n2");
        await CreatePodAsync(space, "mine", "n1");
        using var agent = server.Client(ServerFixture.NodeToken);
        using var response = await agent.GetAsync(
            $"/api/v1/namespaces/{space}/pods?watch=1", HttpCompletionOption.ResponseHeadersRead);
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync());
        var first = JsonNode.Parse((await reader.ReadLineAsync().OrTimeoutAsync())!)!;
        Assert.Equal("mine", first["object"]!["metadata"]!["name"]!.ToString());
    }

    [Fact]
    public async Task An_agent_reads_a_secret_only_for_a_pod_of_its_own_that_uses_it()
    {
        var space = await server.NewNamespaceAsync();
        foreach (var name in (string[])["used", "unused"])
        {
            await server.SendAsync(
                "POST", $"/api/v1/namespaces/{space}/secrets", $$$"""{"metadata":{"name":"{{{name}}}"}}""");
        }

        const string Uses = ""","env":[{"name":"A","valueFrom":{"secretKeyRef":{"name":"used","key":"k"}}}]""";
        await CreatePodAsync(space, "mine", "n1", Uses);
        await CreatePodAsync(space, "theirs", "n2", Uses);
        using var agent = server.Client(ServerFixture.NodeToken);
        var secrets = $"/api/v1/namespaces/{space}/secrets";

        Assert.Equal(200, (await ServerFixture.SendAsync(agent, "GET", $"{secrets}/used?pod=mine")).Code);
        Assert.Equal(403, (await ServerFixture.SendAsync(agent, "GET", $"{secrets}/unused?pod=mine")).Code);
        Assert.Equal(403, (await ServerFixture.SendAsync(agent, "GET", $"{secrets}/used?pod=theirs")).Code);
        Assert.Equal(403, (await ServerFixture.SendAsync(agent, "GET", $"{secrets}/used")).Code);
        Assert.Equal(403, (await ServerFixture.SendAsync(agent, "GET", secrets)).Code);
    }

    [Theory]
    [InlineData("controlplane-backup", 403)]
    [InlineData("controlplane-backup-tool", 200)]
    public async Task An_agent_never_gets_the_keys_of_backups_even_for_a_pod(string name, int code)
    {
        const string Secrets = "/api/v1/namespaces/kube-system/secrets";
        var uses = $$""","envFrom":[{"secretRef":{"name":"{{name}}"} }]""";
        Assert.Equal(201, (await server.SendAsync("POST", Secrets, $$"""{"metadata":{"name":"{{name}}"} }""")).Code);
        await CreatePodAsync("kube-system", name, "n1", uses);
        using var agent = server.Client(ServerFixture.NodeToken);

        foreach (var query in (string[])[$"/{name}?", $"?fieldSelector=metadata.name={name}&"])
        {
            Assert.Equal(code, (await ServerFixture.SendAsync(agent, "GET", $"{Secrets}{query}pod={name}")).Code);
        }
    }

    [Theory]
    [InlineData("n1", 201)]
    [InlineData("n2", 403)]
    public async Task An_agent_registers_its_own_node_and_lease(string name, int code)
    {
        using var agent = server.Client(ServerFixture.NodeToken);
        Assert.Equal(
            code,
            (await ServerFixture.SendAsync(
                agent, "POST", "/api/v1/nodes", $$$"""{"metadata":{"name":"{{{name}}}"}}""")).Code);
        Assert.Equal(
            code,
            (await ServerFixture.SendAsync(
                agent, "POST", "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases",
                $$$"""{"metadata":{"name":"{{{name}}}"}}""")).Code);
    }

    [Theory]
    [InlineData("sim-00001", "metadata: {labels: {topology.kubernetes.io/zone: a}}", 200)]
    [InlineData("sim-00002", "metadata: {labels: {node-restriction.kubernetes.io/other: a}}", 403)]
    [InlineData("sim-00003", "metadata: {labels: {node-restriction.kubernetes.io/pool: null}}", 403)]
    [InlineData("sim-00004", "metadata: {labels: {a.node-restriction.kubernetes.io/pool: a}}", 403)]
    [InlineData("sim-00005", "spec: {taints: null}", 403)]
    [InlineData("sim-00006", "metadata: {ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: a}]}", 403)]
    public async Task An_agent_cannot_change_which_pods_its_node_attracts(string node, string patch, int code)
    {
        Assert.Equal(201, await server.Admin.CodeAsync("POST", "/api/v1/nodes",
            $"metadata: {{name: {node}, labels: {{node-restriction.kubernetes.io/pool: a}}}},"
                + " spec: {taints: [{key: a, effect: NoSchedule}]}"));
        using var agent = server.Client(ServerFixture.SimulatedToken);
        Assert.Equal(code, await agent.CodeAsync("PATCH", $"/api/v1/nodes/{node}", patch));
        // The status subresource ignores the spec.
        Assert.Equal(
            patch.StartsWith("spec") ? 200 : code,
            await agent.CodeAsync("PATCH", $"/api/v1/nodes/{node}/status", patch));
        Assert.NotNull((await server.SendAsync("GET", $"/api/v1/nodes/{node}")).Response!["spec"]!["taints"]);
    }

    [Theory]
    [InlineData("{node-role.kubernetes.io/worker: ''}", "{taints: [{key: a, effect: NoSchedule}]}", 201)]
    [InlineData("{node-restriction.kubernetes.io/pool: a}", "{}", 403)]
    [InlineData("{}", "{podCIDR: 10.244.200.0/24}", 403)]
    public async Task An_agent_registers_without_restricted_labels_or_a_pod_range(string labels, string spec, int code)
    {
        using var agent = server.Client(ServerFixture.SimulatedToken);
        Assert.Equal(code, await agent.CodeAsync(
            "POST", "/api/v1/nodes?dryRun=All", $"metadata: {{name: sim-00100, labels: {labels}}}, spec: {spec}"));
    }

    [Fact]
    public async Task An_agent_cannot_add_its_pod_to_a_service_through_the_status()
    {
        var space = await server.NewNamespaceAsync();
        await CreatePodAsync(space, "mine", "n1");
        using var agent = server.Client(ServerFixture.NodeToken);
        const string Labels = "metadata: {labels: {app: db}}";
        Assert.Equal(403, await agent.CodeAsync("PATCH", $"/api/v1/namespaces/{space}/pods/mine/status", Labels));
        var (_, reply) = await ServerFixture.SendAsync(agent, "POST", "/controlplane/v1/pod-reports",
            $"[{RbacSetup.Json($"namespace: {space}, name: mine, patch: {{{Labels}}}")}]");
        Assert.Equal("""{"stored":[false]}""", reply!.ToJsonString());
    }

    private async Task CreatePodAsync(string space, string name, string node, string container = "")
    {
        var (code, response) = await server.SendAsync("POST", $"/api/v1/namespaces/{space}/pods",
            $$$"""{"metadata":{"name":"{{{name}}}"},"spec":{"nodeName":"{{{node}}}","containers":[{"name":"c","image":"i"{{{container}}}}]}}""");
        Assert.True(code == (int)HttpStatusCode.Created, response?.ToJsonString());
    }
}
