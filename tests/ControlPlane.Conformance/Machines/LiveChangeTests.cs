using System.Formats.Tar;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

/// <summary>Changes running pods, their Service and their node, and observes the effect in real containers.</summary>
public sealed class LiveChangeTests : IAsyncDisposable
{
    private const string Space = "/api/v1/namespaces/live";
    private const string Web = $"{Space}/services/web";
    private const string NodePath = "/api/v1/nodes/machine-1";
    private const string Tools = "image: localhost/tools:1, imagePullPolicy: Never";

    private readonly MachinePool _pool = new();
    private JsonCluster _cluster = null!;
    private Kubectl _kubectl = null!;

    public async ValueTask DisposeAsync()
    {
        _cluster?.Dispose();
        await _pool.DisposeAsync();
    }

    [SlowFact]
    public async Task Each_mutable_field_of_a_running_pod_and_of_a_Service_takes_effect()
    {
        _kubectl = await Kubectl.FindAsync(Kubectl.Newest, _pool.KubeConfig, _pool.Scratch);
        await _pool.StartAsync("usual", "usual");
        _cluster = new(_pool.KubeConfig);
        await LoadAsync("web:1", TestImage.Nginx("one\n"));
        await LoadAsync("web:2", TestImage.Nginx("two\n"));
        await LoadAsync("tools:1", TestImage.Of([], [TestImage.Binaries("sh", "cat", "curl", "sleep", "sort")]));
        await _cluster.CreateAsync("/api/v1/namespaces", "metadata: {name: live}");
        await _cluster.UntilAsync($"{Space}/serviceaccounts/default", account => account is not null);
        foreach (var name in (string[])["a", "b"]) await StartWebAsync(name);

        await ChangeContainersAsync();
        await ChangeServiceAsync();
        await ChangeExposureAsync();
        await ChangeSidecarAsync();
        await AttachAsync();
        await UseExtendedResourceAndEphemeralVolumeAsync();
        await ChangeLifetimeAsync();

        // Pods that were killed on purpose did not fail.
        var events = await _cluster.FindAsync($"{Space}/events");
        Assert.DoesNotContain(events.Items("items"),
            one => one.Text("reason") == "BackOff" || one.Text("message").Contains("exited with code"));

        // Stopping a pod in a terminating namespace records an event, whose rejection is expected.
        await _cluster.PatchAsync(NodePath, "spec: {taints: null}");
        await StartWebAsync("last");
        await _cluster.DeleteAsync(Space);
        await _cluster.UntilAsync(Space, left => left is null);
        Assert.DoesNotContain("being terminated", _pool.Output + _pool.Server.Output);
    }

    private async Task ChangeContainersAsync()
    {
        await KubectlAsync("set image pod/b web=localhost/web:2");
        await UntilPrintsAsync("b", "curl -s localhost", "two\n");
        await _cluster.UntilAsync($"{Space}/pods/b", pod => pod.Items("status", "containerStatuses")
            .Select(one => (one.Text("image"), one.Number("restartCount") ?? 0))
            .SequenceEqual([("localhost/web:2", 1), ("localhost/tools:1", 0)]));

        await _cluster.PatchAsync($"{Space}/pods/a", "metadata: {labels: {tier: x}, annotations: {note: z}}");
        await UntilPrintsAsync("a", "cat /self/tier /self/note", "xz");

        await KubectlAsync("patch pod a --subresource resize -p "
            + """{"spec":{"containers":[{"name":"shell","resources":{"limits":{"memory":"128Mi"}}}]}}""");
        await UntilPrintsAsync(
            "a", "cd /sys/fs/cgroup; cat memory.max || cat memory/memory.limit_in_bytes", $"{128 << 20}\n");

        await KubectlAsync("debug a -c debug --image localhost/tools:1 --image-pull-policy Never --target web "
            + "-- cat /proc/1/comm");
        await Eventually.BecomesAsync(() => _kubectl.RunAsync("-n", "live", "logs", "a", "-c", "debug"),
            log => log.Output == "nginx\n");
    }

    // Pod a responds with "one" and pod b with "two".
    private async Task ChangeServiceAsync()
    {
        var address = (await _cluster.CreateAsync($"{Space}/services",
            "{metadata: {name: web}, spec: {selector: {name: a}, ports: [{port: 80}]}}")).Text("spec", "clusterIP");
        await UntilPrintsAsync("a", Responses($"{address}:80"), "one\n");
        await _cluster.PatchAsync(Web, "spec: {selector: {name: b}}");
        await UntilPrintsAsync("a", Responses($"{address}:80"), "two\n");

        await _cluster.PatchAsync(Web, "spec: {selector: {name: null, app: web}, ports: [{port: 81, targetPort: 80}]}");
        await UntilPrintsAsync("a", Responses($"{address}:81"), "one\ntwo\n");
        await UntilPrintsAsync("a", $"curl -s -m 1 {address}:80 || echo closed", "closed\n");

        var nodePort = (await _cluster.PatchAsync(Web, "spec: {type: NodePort}"))
            .Items("spec", "ports").Single().Number("nodePort");
        await UntilPrintsAsync("a", Responses($"{_pool.AddressOf(1)}:{nodePort}"), "one\ntwo\n");

        await _cluster.PatchAsync(Web, "spec: {sessionAffinity: ClientIP}");
        await UntilPrintsAsync("a", Responses($"{address}:81"), "one\n", "two\n");

        // Prints the distinct responses to 30 connections.
        static string Responses(string target) =>
            $"curl -s -m 2 --fail-early -H 'Connection: close' 'http://{target}/?[1-30]' | sort -u";
    }

    // The client is machine-2, which has no pod of the Service.
    private async Task ChangeExposureAsync()
    {
        // A node gets the rules of Services with its first container.
        await LoadAsync("tools:1", TestImage.Of([], [TestImage.Binaries("sleep")]), "machine-2");
        await StartAsync("idle", $"containers: [{{name: idle, {Tools}, command: [sleep, '999']}}]", node: "machine-2");
        var service = await _cluster.PatchAsync(Web, "spec: {selector: {name: a}, sessionAffinity: None, "
            + "ports: [{port: 81, targetPort: 80, nodePort: 30081}]}");
        var near = _pool.AddressOf(1);
        var far = _pool.AddressOf(2);
        await UntilRespondsAsync($"{far}:30081", "one");
        Assert.Equal("3600\n",
            await _pool.OnAsync("machine-2", "cat /proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait"));
        await ClosesAsync($"{service.Text("spec", "clusterIP")}:81", "spec: {internalTrafficPolicy: Local}");
        await ClosesAsync($"{far}:30081", "spec: {externalTrafficPolicy: Local}");
        await ClosesAsync($"{near}:30081", "metadata: {labels: {service.kubernetes.io/service-proxy-name: other}}");
        await _cluster.PatchAsync(Web, "{metadata: {labels: null}, spec: {externalTrafficPolicy: Cluster}}");
        await ClosesAsync($"{far}:30081", "spec: {ports: [{port: 81, targetPort: 80, nodePort: 30082}]}");
        await ClosesAsync($"{far}:30082", "spec: {ports: [{port: 81, targetPort: 79, nodePort: 30082}]}");

        await _cluster.PatchAsync(Web, $"spec: {{externalIPs: [{near}], ports: [{{port: 81, targetPort: 80}}]}}");
        await _cluster.PatchAsync("/api/v1/namespaces/kube-system/configmaps/controlplane-features",
            $"data: {{external-ip-ranges: {near}/32}}");
        await ClosesAsync($"{near}:81", $"spec: {{externalIPs: [{far}]}}");
        await UntilRespondsAsync($"{far}:81", "closed");

        await _cluster.PatchAsync(
            Web, "spec: {type: LoadBalancer, externalIPs: null, ports: [{port: 82, targetPort: 80}]}");
        await ClosesAsync($"{near}:82", $"spec: {{loadBalancerSourceRanges: [{near}/32]}}");
        await _cluster.PatchAsync(Web, "spec: {loadBalancerSourceRanges: null}");
        await ClosesAsync($"{near}:82",
            "spec: {allocateLoadBalancerNodePorts: false, ports: [{port: 82, targetPort: 80, protocol: UDP}]}");
        service = await _cluster.PatchAsync(Web, "spec: {ports: [{port: 82, targetPort: 80}]}");
        Assert.Null(service.Items("spec", "ports").Single().Number("nodePort"));
        service = await _cluster.PatchAsync(
            Web, "spec: {allocateLoadBalancerNodePorts: true, externalTrafficPolicy: Local}");
        await UntilRespondsAsync($"{near}:{service.Items("spec", "ports").Single().Number("nodePort")}", "one");

        await UntilRespondsAsync(HealthOf(near), "200");
        await UntilRespondsAsync(HealthOf(far), "503");
        await ClosesAsync($"{near}:82", "spec: {type: ClusterIP}");
        await UntilRespondsAsync(HealthOf(near), "000closed");

        foreach (var (name, page) in ((string, string)[])[("a", "one\n"), ("b", "two\n")])
        {
            await KubectlAsync($"expose pod {name} --port 80");
            await _cluster.PatchAsync(
                Web, $"spec: {{type: ExternalName, externalName: {name}.live.svc.cluster.local}}");
            await UntilPrintsAsync("a", "curl -s -m 2 web.live.svc.cluster.local.", page);
        }

        string HealthOf(string node) =>
            $"-o /dev/null -w '%{{http_code}}' {node}:{service.Number("spec", "healthCheckNodePort")}";

        async Task ClosesAsync(string target, string patch)
        {
            await UntilRespondsAsync(target, "one");
            await _cluster.PatchAsync(Web, patch);
            await UntilRespondsAsync(target, "closed");
        }
    }

    private async Task ChangeSidecarAsync()
    {
        await StartAsync("side", $$"""
            initContainers:
            - {name: proxy, image: localhost/web:1, imagePullPolicy: Never, restartPolicy: Always,
              ports: [{name: http, containerPort: 80}], readinessProbe: {tcpSocket: {port: 79} } }
            containers: [{name: shell, {{Tools}}, command: [sleep, "999"]}]
            """);
        var target = $"{_pool.AddressOf(2)}:30083";
        await _cluster.CreateAsync($"{Space}/services", "{metadata: {name: side}, spec: {selector: {name: side}, "
            + "type: NodePort, ports: [{port: 80, targetPort: http, nodePort: 30083}]}}");
        await _cluster.UntilAsync($"{Space}/endpoints/side",
            endpoints => endpoints.Items("subsets").Any(subset => subset.Items("notReadyAddresses").Any()));
        await _cluster.PatchAsync($"{Space}/services/side", "spec: {publishNotReadyAddresses: true}");
        await UntilRespondsAsync(target, "one");

        await KubectlAsync("set image pod/side proxy=localhost/web:2");
        await UntilRespondsAsync(target, "two");
        Assert.Equal("two\n", await KubectlAsync($"get --raw {Space}/pods/side:http/proxy/"));

        await _cluster.PatchAsync($"{Space}/services/side", "spec: {publishNotReadyAddresses: false}");
        await UntilRespondsAsync(target, "closed");
    }

    private async Task AttachAsync()
    {
        await StartAsync(
            "reader", $"containers: [{{name: shell, {Tools}, command: [cat], stdin: true}}]", graceSeconds: 0);
        foreach (var line in (string[])["first\n", "second\n"])
        {
            await _kubectl.OkWithInputAsync(line, "-n", "live", "attach", "-i", "reader");
        }

        await Eventually.BecomesAsync(() => KubectlAsync("logs reader"), log => log == "first\nsecond\n");
    }

    private async Task UseExtendedResourceAndEphemeralVolumeAsync()
    {
        await _cluster.PatchAsync($"{NodePath}/status", "status: {capacity: {demo.example/dongle: 4}}");
        await StartAsync("scratch", $$"""
            containers:
            - {name: shell, {{Tools}}, command: [sleep, "999"], volumeMounts: [{name: data, mountPath: /data}],
              resources: {limits: {demo.example/dongle: 4} } }
            volumes:
            - name: data
              ephemeral:
                volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi} } } }
            """);
        await KubectlAsync("delete pod scratch --cascade=foreground --wait=false");
        await _cluster.UntilAsync($"{Space}/pods/scratch", pod => pod is null);
        await _cluster.UntilAsync($"{Space}/persistentvolumeclaims/scratch-data", claim => claim is null);

        var node = await _cluster.PatchAsync($"{NodePath}/status", "status: {capacity: {demo.example/dongle: 2}}");
        Assert.Equal("2", node.Text("status", "allocatable", "demo.example/dongle"));
        node = await _cluster.PatchAsync($"{NodePath}/status", "status: {capacity: {demo.example/dongle: null}}");
        Assert.Null(node.TextOrNull("status", "allocatable", "demo.example/dongle"));
    }

    private async Task ChangeLifetimeAsync()
    {
        await KubectlAsync("patch pod a --type json -p "
            + """[{"op":"add","path":"/spec/tolerations/-","value":{"key":"drain","operator":"Exists"}}]""");
        await KubectlAsync("taint node machine-1 drain:NoExecute");
        await _cluster.UntilAsync($"{Space}/pods/b", pod => pod is null);
        await UntilPrintsAsync("a", "curl -s localhost", "one\n");

        await _cluster.PatchAsync($"{Space}/pods/a", "spec: {activeDeadlineSeconds: 1}");
        await _cluster.UntilAsync($"{Space}/pods/a",
            pod => (pod.Text("status", "phase"), pod.Text("status", "reason")) == ("Failed", "DeadlineExceeded"));
    }

    // The pods share a node and a host port, each on its own address.
    private Task StartWebAsync(string name) => StartAsync(name, $$"""
        containers:
        - name: web
          image: localhost/web:1
          imagePullPolicy: Never
          ports: [{containerPort: 80, hostPort: 8080, hostIP: {{(name == "a" ? "127.0.0.1" : _pool.AddressOf(1))}} }]
        - {name: shell, {{Tools}}, command: [sleep, "999"], volumeMounts: [{name: self, mountPath: /self}],
          resources: {requests: {memory: 16Mi}, limits: {memory: 64Mi} } }
        volumes:
        - name: self
          downwardAPI:
            items:
            - {path: tier, fieldRef: {fieldPath: "metadata.labels['tier']"} }
            - {path: note, fieldRef: {fieldPath: "metadata.annotations['note']"} }
        """);

    private async Task StartAsync(string name, string spec, int graceSeconds = 1, string node = "machine-1")
    {
        var app = spec.Contains("name: web") ? "web" : name;
        await _cluster.CreateAsync($"{Space}/pods", $$"""
            metadata: {name: {{name}}, labels: {name: {{name}}, app: {{app}} } }
            spec:
              nodeSelector: {kubernetes.io/hostname: {{node}} }
              terminationGracePeriodSeconds: {{graceSeconds}}
              {{spec.Replace("\n", "\n  ")}}
            """);
        await _cluster.UntilAsync($"{Space}/pods/{name}", pod => pod.Text("status", "phase") == "Running");
    }

    private Task<Finished> UntilPrintsAsync(string pod, string script, params string[] anyOf) =>
        Eventually.BecomesAsync(
            () => _kubectl.RunAsync("-n", "live", "exec", pod, "-c", "shell", "--", "sh", "-c", script),
            result => anyOf.Contains(result.Output));

    private Task<string> UntilRespondsAsync(string target, string expected) => Eventually.BecomesAsync(
        () => _pool.OnAsync("machine-2", $"curl -s -m 1 --noproxy '*' {target} || echo closed"),
        output => output.Trim() == expected);

    private Task<string> KubectlAsync(string command) => _kubectl.OkAsync(["-n", "live", .. command.Split(' ')]);

    /// <summary>Loads an image into the node, in the format of <c>docker save</c>.</summary>
    private async Task LoadAsync(string name, TestImage image, string node = "machine-1")
    {
        var layers = string.Join(',', image.Layers.Select((_, index) => $"\"{index}.tar\""));
        await File.WriteAllBytesAsync(_pool.Scratch["image.tar"], TestImage.Layer(
        [
            TestImage.Text("manifest.json",
                $$"""[{"Config":"config.json","RepoTags":["localhost/{{name}}"],"Layers":[{{layers}}]}]"""),
            Entry("config.json", image.Config),
            .. image.Layers.Select((layer, index) => Entry($"{index}.tar", layer)),
        ]));
        Assert.Contains($"localhost/{name}",
            await _pool.OnAsync(node, $"'{BinaryProcess.BinaryPath}' image load --data . ../image.tar 2>&1"));

        static TarEntry Entry(string path, byte[] content) =>
            new PaxTarEntry(TarEntryType.RegularFile, path) { DataStream = new MemoryStream(content) };
    }
}
