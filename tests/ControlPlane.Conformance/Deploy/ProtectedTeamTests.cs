using ControlPlane.Harness;

namespace ControlPlane.Conformance.Deploy;

/// <summary>
/// What other people can read of a team's app and imported project, on three hosts with ufw's policies. The team has
/// only set a password.
/// </summary>
public sealed class ProtectedTeamTests(ITestOutputHelper output) : IAsyncDisposable
{
    // Every page and every secret is this string.
    private const string Secret = "hunter2", Encoded = "aHVudGVyMg";
    private const string Owner = "KUBECONFIG=owner.kubeconfig";

    // An address of each test host itself, at which a mock stands in for a cloud's metadata service.
    private const string LinkLocal = "169.254.77.7";

    // The documented ways into a pod or a Secret. The owner's attempts show that each of them returns the string.
    private static readonly string[] PrivateReads =
    [
        "kubectl get secrets -o yaml",
        "kubectl exec deploy/shop-web -- cat index.html",
        "kubectl exec deploy/db -- cat /keys/server.key",
        "kubectl get --raw /api/v1/namespaces/shop/services/shop:80/proxy/",
        "$CLI app config get -a shop",
    ];

    private static readonly string[] PrivateActions =
    [
        "kubectl attach deploy/db", "kubectl port-forward deploy/shop-web :8080", "kubectl cp $DB:/keys copied",
        "kubectl debug $DB --image busybox", "kubectl create token default", "$CLI app run -a shop -- cat index.html",
        "$CLI app password off -a shop", "kubectl get --raw /api/v1/nodes/machine-1/proxy/pods",
        "kubectl create job copy --image busybox", "kubectl delete networkpolicy shop.access",
    ];

    private static readonly string[] ViewersReads =
    [
        "kubectl get all,configmaps,ingresses,networkpolicies,controllerrevisions,events -o yaml",
        "kubectl describe pods", "kubectl logs deploy/db", "$CLI app logs -a shop", "$CLI app status -a shop",
        "$CLI app releases -a shop -o json", "$CLI app rules -a shop",
    ];

    private readonly AppCluster _cluster = new(output);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "teams")]
    public async Task Another_team_and_a_viewer_get_neither_a_page_nor_a_secret()
    {
        _cluster.Registry.Add("library/busybox", BusyBoxImage.Build());
        await _cluster.StartAsync(nodeCount: 3, kind: "firewall");
        await StartTeamsAsync();

        await CheckNetworkAsync();
        await CheckApiAsync();
        await CheckHostAsync();
    }

    private async Task StartTeamsAsync()
    {
        foreach (var host in (string[])["machine-1", "machine-2", "machine-3"])
        {
            await _cluster.OnAsync(host, $"""
                iptables-nft -A INPUT -p tcp --dport 80 -j ACCEPT; iptables-nft -A INPUT -d {LinkLocal} -j ACCEPT
                ip address add {LinkLocal}/32 dev lo; mkdir mock; echo {Secret} > mock/index.html
                busybox httpd -p 8077 -h mock
                """);
        }

        _cluster.Write("Procfile", "web: echo $API_KEY > index.html; exec busybox httpd -f -p $PORT");
        _cluster.Write("Appfile.yaml", "from: busybox");
        _cluster.Write("../project/db.env", $"PASSWORD={Secret}");
        _cluster.Write("../project/server.key", Secret);
        _cluster.Write("../project/compose.yaml", """
            services:
              db:
                image: busybox
                command: busybox httpd -f -p 8080 -h /keys
                restart: always
                env_file: db.env
                volumes: ["./server.key:/keys/server.key:ro"]
            """);
        await _cluster.ShellAsync($$"""
            kubectl label nodes --all --overwrite controlplane.dev/ingress=true
            kubectl create namespace shop; kubectl create namespace other
            $CLI user add owner --role edit -n shop; $CLI user add viewer --role view -n shop
            $CLI user add stranger --role edit -n other
            KUBECONFIG=stranger.kubeconfig kubectl apply -f - <<END
            apiVersion: apps/v1
            kind: DaemonSet
            metadata: {name: client}
            spec:
              selector: {matchLabels: {app: client} }
              template:
                metadata: {labels: {app: client} }
                spec: {containers: [{name: main, image: busybox, command: [sleep, '999']}]}
            END
            export {{Owner}}
            $CLI import project/compose.yaml | kubectl apply -f -
            printf letmein | $CLI app password on -a shop --stdin
            $CLI app config set -a shop API_KEY={{Secret}}
            $CLI deploy shop --host shop.test {{TestTimeout.Flag}}
            kubectl rollout status deployment/db {{TestTimeout.Flag}}
            KUBECONFIG=stranger.kubeconfig kubectl rollout status daemonset/client {{TestTimeout.Flag}}
            """);
    }

    private async Task CheckNetworkAsync()
    {
        var hosts = await ListAsync("nodes", "status.addresses[0].address");
        var web = (await ListAsync("pods -n shop -l controlplane.dev/process=web", "status.podIP")).Single();
        var db = (await ListAsync("pods -n shop -l app.kubernetes.io/name=db", "status.podIP")).Single();
        Assert.Equal(3, hosts.Length);
        foreach (var host in hosts)
        {
            var visit = $"curl -s --noproxy '*' -H 'Host: shop.test' {host}";
            await Eventually.BecomesAsync(
                () => _cluster.ShellAsync($"{visit} -u shop:letmein || :"), page => page == $"{Secret}\n");
            Assert.Equal("401", await _cluster.ShellAsync($"{visit} -o /dev/null -w '%{{http_code}}'"));
        }

        string[] ofApp = ["shop.shop 80 /", $"{web} 8080 /"];
        string[] ofProject = ["db.shop 8080 /server.key", $"{db} 8080 /server.key"];
        Assert.Equal(2, CountSecrets(await FetchAsync("-n shop deploy/shop-web", ofApp)));
        Assert.Equal(2, CountSecrets(await FetchAsync("-n shop deploy/db", ofProject)));
        var clients = await ListAsync("pods -n other", "metadata.name");
        string[] targets = [.. ofApp, .. ofProject, .. hosts.Select(host => $"{host} 80 /")];
        var responses = await Task.WhenAll(clients.Select(client => FetchAsync($"-n other {client}", targets)));
        Assert.Equal(3, responses.Length);
        Assert.All(responses, all => Assert.Equal((0, 3), (CountSecrets(all), all.Split("HTTP/1.1 401").Length - 1)));
    }

    private async Task CheckApiAsync()
    {
        var db = (await ListAsync("pods -n shop -l app.kubernetes.io/name=db", "metadata.name")).Single();
        foreach (var read in PrivateReads) Assert.NotEqual(0, CountSecrets(await TryAsync("owner", read)));
        foreach (var read in ViewersReads)
        {
            var printed = await TryAsync("viewer", read);
            Assert.EndsWith("exit 0\n", printed);
            Assert.Equal(0, CountSecrets(printed));
        }

        string[] denied = [.. PrivateReads, .. PrivateActions];
        await Task.WhenAll(
            AssertDeniedAsync("viewer", denied), AssertDeniedAsync("stranger", [.. denied, .. ViewersReads]));

        async Task AssertDeniedAsync(string user, string[] commands)
        {
            foreach (var command in commands)
            {
                var printed = await TryAsync(user, command.Replace("$DB", db));
                Assert.Matches("(?s)([Ff]orbidden|cannot get).*exit [1-9]", printed);
                Assert.Equal(0, CountSecrets(printed));
            }
        }
    }

    private async Task CheckHostAsync()
    {
        const string Pods = "pods -n other --field-selector spec.nodeName=machine-1";
        var client = $"-n other {(await ListAsync(Pods, "metadata.name")).Single()}";
        string[] mock = [$"{LinkLocal} 8077 /"];
        string[] port = [$"{(await ListAsync(Pods, "status.hostIP")).Single()} 8077 /"];
        Assert.Equal(0, CountSecrets(await FetchAsync(client, [.. mock, .. port])));

        await _cluster.OnAsync("machine-1", "iptables-nft -A INPUT -p tcp --dport 8077 -j ACCEPT");
        Assert.Equal(1, CountSecrets(await FetchAsync(client, port)));
        const string Allow = "kubectl annotate namespace other controlplane.dev/allow-link-local=true";
        Assert.Contains("Forbidden", await _cluster.ShellAsync($"KUBECONFIG=stranger.kubeconfig {Allow} || :"));
        await _cluster.ShellAsync(Allow);
        await Eventually.BecomesAsync(() => FetchAsync(client, mock), response => CountSecrets(response) == 1);
    }

    private static int CountSecrets(string printed) =>
        printed.Split([Secret, Encoded], StringSplitOptions.None).Length - 1;

    private async Task<string[]> ListAsync(string objects, string field) =>
        (await _cluster.ShellAsync($"kubectl get {objects} -o 'jsonpath={{.items[*].{field}}}'")).Split(' ');

    private Task<string> TryAsync(string user, string command)
    {
        var inShop = command.Contains(" -- ") ? command.Replace(" -- ", " -n shop -- ") : $"{command} -n shop";
        return _cluster.ShellAsync($"set +e; KUBECONFIG={user}.kubeconfig {inShop} 2>&1; echo exit $?");
    }

    /// <summary>Sends a request to each <c>HOST PORT PATH</c> from a pod, all at once.</summary>
    private Task<string> FetchAsync(string pod, string[] targets)
    {
        // The request's stream stays open, because the ingress takes its end for the visitor's.
        const string Get = """
            get() { (printf "GET $3 HTTP/1.1\r\nHost: shop.test\r\n\r\n"; sleep 2) | busybox nc -w 3 $1 $2; }
            """;
        var requests = string.Concat(targets.Select(target => $"get {target} & "));
        return _cluster.ShellAsync($"kubectl exec {pod} -- sh -c '{Get}; {requests}wait'");
    }
}
