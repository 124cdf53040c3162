using System.Net;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Machines;

/// <summary>Compares real TCP and UDP traffic between pods on two hosts with <see cref="PolicyModel"/>.</summary>
public sealed class NetworkPolicyTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly MachinePool _pool = new() { NodeGracePeriod = "60s" };
    private readonly List<PolicyEndpoint> _endpoints = [];
    private JsonCluster _cluster = null!;
    private PolicyModel _model = null!;
    private int _probeCount, _allowedCount, _deniedCount;

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed) output.WriteLine(_pool.Output);
        _endpoints.ForEach(endpoint => endpoint.Dispose());
        _cluster?.Dispose();
        await _pool.DisposeAsync();
    }

    [SlowFact]
    public Task Connections_match_the_model_under_random_policies() => RunAsync("usual", seed: 1, rounds: 15);

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "runtimes")]
    public Task Connections_match_the_model_with_containerd_too() => RunAsync("containerd", seed: 2, rounds: 60);

    private async Task RunAsync(string secondHost, int seed, int rounds)
    {
        _model = new(new Random(seed), _endpoints);
        await StartAsync(secondHost);
        await CompareAsync();
        for (var round = 0; round < rounds; round++)
        {
            await RelabelAsync(_model.Pick(_endpoints.FindAll(endpoint => endpoint.Namespace is not null)));
            await CompareAsync();
            if (round == rounds / 2) await _pool.OnAsync("machine-1", "kill -9 $(cat agent.pid)");
            await ReplacePoliciesAsync([.. Enumerable.Range(0, _model.Pick(1, 2, 4)).Select(_ => _model.NextPolicy())]);
            await CompareAsync();
        }

        output.WriteLine($"{_allowedCount} connections were allowed and {_deniedCount} denied");
        Assert.InRange(_deniedCount, _allowedCount / 10, _allowedCount * 10);
        await CheckNewPodAsync();
        await CheckRedactionAsync();

        await ReplacePoliciesAsync([]);
        await CompareAsync();
    }

    // The pod's first connection is denied, but it can resolve the name.
    private async Task CheckNewPodAsync()
    {
        await ReplacePoliciesAsync([new("a", "{policyTypes: [Egress]}", _ => true, null, [])]);
        await CompareAsync();
        await _cluster.CreateAsync("/api/v1/namespaces/a/pods", """
            metadata: {name: new}
            spec:
              nodeName: machine-2
              restartPolicy: Never
              containers:
              - name: curl
                image: tools
                command: [sh, -c, 'curl -vm 3 p0.a.svc.cluster.local. 2>log; grep Trying log && ! grep GET log']
            """);
        var pod = await _cluster.UntilAsync(
            "/api/v1/namespaces/a/pods/new", found => found.Text("status", "phase") is "Succeeded" or "Failed");
        Assert.Equal("Succeeded", pod.Text("status", "phase"));
    }

    private async Task CheckRedactionAsync()
    {
        var agent = await Kubectl.FindAsync(Kubectl.Newest, _pool.Scratch["machine-1/kubeconfig"], _pool.Scratch);
        Assert.DoesNotContain("machine-2", await agent.OkAsync("get", "--raw", "/api/v1/pods"));
        var revision = (await _cluster.FindAsync("/api/v1/pods")).Text("metadata", "resourceVersion");
        await _cluster.PatchAsync("/api/v1/namespaces/a/pods/p1", "metadata: {annotations: {note: private}}");
        foreach (var watch in (string[])["", $"&watch=1&timeoutSeconds=1&resourceVersion={revision}"])
        {
            var peers = await agent.OkAsync(
                "get", "--raw", $"/api/v1/pods?fieldSelector={NetworkPolicyView.PeerSelector}{watch}");
            Assert.Contains("machine-2", peers);
            Assert.DoesNotMatch("private|tools", peers);
        }
    }

    private async Task StartAsync(string secondHost)
    {
        await _pool.StartAsync("firewall", secondHost);

        // The model knows only policies, so the firewall must admit pods to the node's listeners.
        var ports = $"{PolicyEndpoint.Ports.Min()}:{PolicyEndpoint.Ports.Max()}";
        await _pool.OnAsync(
            "machine-1", $"for name in tcp udp; do iptables-nft -A INPUT -p $name --dport {ports} -j ACCEPT; done");
        _cluster = new(_pool.KubeConfig);
        foreach (var name in PolicyModel.Namespaces)
        {
            await _cluster.CreateAsync("/api/v1/namespaces", $"metadata: {{name: {name}, labels: {{color: red}}}}");
            _model.NamespaceColors[name] = "red";
        }

        _endpoints.AddRange(await Task.WhenAll(Enumerable.Range(0, 6).Select(StartPodAsync)));
        var podCidr = IPNetwork.Parse((await _cluster.FindAsync("/api/v1/nodes/machine-1")).Text("spec", "podCIDR"));
        _endpoints.Add(
            new("node", null, "machine-1", podCidr.BaseAddress, _pool.PathOn("machine-1", "/proc/1/ns/net")));
        _endpoints.ForEach(endpoint => endpoint.Listen());
    }

    private async Task<PolicyEndpoint> StartPodAsync(int index)
    {
        var name = $"p{index}";
        var space = PolicyModel.Namespaces[index / 3];
        var node = $"machine-{1 + index % 2}";
        var path = $"/api/v1/namespaces/{space}";
        var port = PolicyEndpoint.Ports[index % 3];
        var color = PolicyModel.Colors[index % 3];
        await _cluster.CreateAsync($"{path}/pods", $$"""
            metadata: {name: {{name}}, labels: {name: {{name}}, color: {{color}} } }
            spec:
              nodeName: {{node}}
              containers: [{name: idle, image: tools, ports: [{name: web, containerPort: {{port}} }]}]
            """);
        var service = await _cluster.CreateAsync($"{path}/services", $$"""
            metadata: {name: {{name}} }
            spec: {selector: {name: {{name}} }, ports: [{port: 80, targetPort: web}]}
            """);
        var pod = await _cluster.UntilAsync($"{path}/pods/{name}", found => found.Text("status", "phase") == "Running");
        var file = await _pool.OnAsync(
            node, $"cd pods/{pod.Text("metadata", "uid")}/network; realpath $(tail -1 sandbox || echo net)");
        return new(name, space, node, IPAddress.Parse(pod.Text("status", "podIP")), _pool.PathOn(node, file.Trim()))
        {
            Color = color,
            WebPort = port,
            ClusterIP = IPAddress.Parse(service.Text("spec", "clusterIP")),
        };
    }

    private async Task RelabelAsync(PolicyEndpoint pod)
    {
        Task LabelAsync(string path, string? color) =>
            _cluster.PatchAsync($"/api/v1/namespaces/{path}", $"metadata: {{labels: {{color: {color ?? "null"}}}}}");

        pod.Color = _model.Pick<string?>([null, .. PolicyModel.Colors]);
        await LabelAsync($"{pod.Namespace}/pods/{pod.Name}", pod.Color);
        await LabelAsync(pod.Namespace!, _model.NamespaceColors[pod.Namespace!] = _model.Pick(PolicyModel.Colors));
    }

    private async Task ReplacePoliciesAsync(List<PolicyModel.Policy> policies)
    {
        static string PathOf(string space) => $"/apis/networking.k8s.io/v1/namespaces/{space}/networkpolicies";
        foreach (var space in PolicyModel.Namespaces) await _cluster.DeleteAsync(PathOf(space));
        _model.Policies.Clear();
        foreach (var policy in policies)
        {
            await _cluster.CreateAsync(PathOf(policy.Namespace), $"metadata: {{generateName: p}}\nspec: {policy.Spec}");
            _model.Policies.Add(policy);
        }
    }

    // Agents apply a change asynchronously, so wait for one pass in which every connection matches.
    private async Task CompareAsync()
    {
        var flows = (
            from source in _endpoints
            from target in _endpoints
            from protocol in (string[])["TCP", "UDP"]
            from port in PolicyEndpoint.Ports
            from usesService in (bool[])[false, true]
            where !usesService || source.Namespace is not null && protocol == "TCP" && port == target.WebPort
            select new PolicyFlow(source, target, protocol, port, usesService)).ToList();
        await Eventually.BecomesAsync(() => MismatchesAsync(flows), text => text == "");
        _allowedCount += flows.Count(_model.Allows);
        _deniedCount += flows.Count(flow => !_model.Allows(flow));
    }

    private async Task<string> MismatchesAsync(List<PolicyFlow> flows)
    {
        var sockets = flows.GroupBy(flow => flow.From)
            .SelectMany(own => own.Key.Open(own.Select(flow => flow.Protocol))).ToList();

        // With a reused source port, conntrack would take a datagram for part of an earlier, allowed flow. The ports
        // are below the ephemeral range, and their count is prime so that they rarely recur for the same flow.
        foreach (var (_, socket) in flows.Zip(sockets).Where(pair => pair.First.Protocol == "UDP"))
        {
            socket.Bind(new IPEndPoint(0, 5000 + _probeCount++ % 25013));
        }

        var attempts = flows.Zip(sockets, (flow, socket) => (Flow: flow, Reply: flow.ConnectAsync(socket))).ToList();
        var allowed = Task.WhenAll(attempts.Where(one => _model.Allows(one.Flow)).Select(one => one.Reply));

        // A drop is silent. It is assumed if the expected replies have come, and at least one polling interval is over.
        var polls = 0;
        await Eventually.BecomesAsync(() =>
        {
            _endpoints.ForEach(endpoint => endpoint.Respond());
            return Task.FromResult(++polls);
        }, count => count >= (allowed.IsCompleted ? 2 : 3));

        var wrong = attempts.Where(one => one.Reply.IsCompletedSuccessfully != _model.Allows(one.Flow))
            .Select(one => $"should be {(_model.Allows(one.Flow) ? "allowed" : "denied")}: {one.Flow}").ToList();
        sockets.ForEach(socket => socket.Dispose());
        return wrong.Count == 0 ? "" : string.Join('\n', wrong.Take(20)
            .Concat(_model.Policies.Select(policy => $"in {policy.Namespace}: {policy.Spec}"))
            .Concat(_model.NamespaceColors.Select(pair => $"{pair}")));
    }
}
