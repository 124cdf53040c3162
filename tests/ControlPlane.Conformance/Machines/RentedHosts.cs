using System.Text.RegularExpressions;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;

namespace ControlPlane.Conformance.Machines;

/// <summary>The steps that tests of blank hosts with public links share. Host 1 is the first server.</summary>
public abstract class RentedHosts(ITestOutputHelper output) : IAsyncDisposable
{
    protected const string Admin = "export KUBECONFIG=/var/lib/controlplane/server/kubeconfig\n";
    protected const string Alice = "HOME=/run/home KUBECONFIG=alice.kubeconfig controlplane";
    protected const string Agent = "controlplane-agent.service", Server = "controlplane-server.service";
    protected const string Marker = "a-page-of-a-tenant", Unreachable = "unreachable";

    private readonly Stack<IAsyncDisposable> _services = [];

    private protected BlankHosts Hosts { get; } = new();

    private protected FakeRegistry Hub { get; } = new();

    public async ValueTask DisposeAsync()
    {
        if (TestContext.Current.TestState?.Result == TestResult.Failed) output.WriteLine(await Hosts.LogsAsync());
        foreach (var service in _services) await service.DisposeAsync();
        await Hosts.DisposeAsync();
        Hub.Dispose();
        GC.SuppressFinalize(this);
    }

    /// <summary>Returns a script that prints a pod's page, or <see cref="Unreachable"/>.</summary>
    protected static string Fetch(string address) => $"curl -sm 1 {address}:8080 || echo {Unreachable}";

    /// <summary>Returns a script that runs a command of the host in the network of its only pod.</summary>
    protected static string InPod(string command) =>
        $"nsenter --net=$(ls /var/lib/controlplane/agent/pods/*/network/net) {command}";

    /// <summary>Lets the first hosts pull busybox. Call it before their setup.</summary>
    protected async Task ServeImagesAsync(int hostCount = 2)
    {
        Hub.Add("library/busybox", BusyBoxImage.Build());
        var (registry, mirror) = await Hub.ServeAsync();
        var relays = new LoopbackRelays(Hosts);
        _services.Push(registry);
        _services.Push(relays);
        int[] hosts = [.. Enumerable.Range(1, hostCount)];
        await relays.ShareAsync(new Uri($"http://{mirror}").Port, hosts);
        var setting = $"echo CONTROLPLANE_REGISTRIES=docker.io=http://{mirror} > /etc/default/controlplane-agent";
        await Task.WhenAll(hosts.Select(host => Hosts.OkAsync(host, setting)));
    }

    protected Task<string> AdminAsync(string script) => Hosts.OkAsync(1, Admin + script);

    protected Task<string> ApplyAsync(string yaml) => AdminAsync($"controlplane apply -f - <<'END'\n{yaml}\nEND");

    protected void Copy(string file, int to) =>
        File.Copy(Hosts.PathOn(1, $"/run/home/{file}"), Hosts.PathOn(to, $"/run/home/{file}"), overwrite: true);

    protected async Task<string> JoinAsync(int host, string server, bool isServer = false, string flags = "")
    {
        await AdminAsync($"controlplane token create {(isServer ? "--role server" : "")} > token");
        Copy("token", host);
        return await Hosts.OkAsync(host, $"controlplane setup --join https://{server}:6443 --token-file token {flags}");
    }

    protected Task<string> UntilAsync(int host, string script, string pattern) =>
        Eventually.BecomesAsync(() => Hosts.OkAsync(host, $"set +e\n{script}\ntrue"),
            printed => Regex.IsMatch(printed, pattern));

    /// <summary>Creates a pod that serves <see cref="Marker"/>.</summary>
    protected Task<string> CreatePodAsync(string name, string node, string image) =>
        ApplyAsync($$"""
            apiVersion: v1
            kind: Pod
            metadata: {name: {{name}}, labels: {app: web} }
            spec:
              nodeName: {{node}}
              tolerations: [{operator: Exists}]
              terminationGracePeriodSeconds: 1
              containers:
              - name: web
                image: {{image}}
                command: [sh, -c, 'echo {{Marker}} > index.html; exec busybox httpd -f -p 8080']
            """);

    /// <summary>Starts such a pod on a host, and returns its address.</summary>
    protected async Task<string> StartPodAsync(int host)
    {
        await CreatePodAsync($"web-{host}", $"host-{host}", "busybox");
        var row = await UntilAsync(1, $"{Admin}controlplane get pod web-{host} -o wide", @"Running.*10\.244\.");
        var address = Regex.Match(row, @"10\.244\.\d+\.\d+").Value;
        await UntilAsync(host, Fetch(address), Marker);
        return address;
    }

    /// <summary>Returns the packets on a link while the host's pod fetches another's page into <c>page</c>.</summary>
    /// <param name="peer">The address of another host on that link.</param>
    protected Task<string> CaptureFetchAsync(int host, string link, string peer, string pod) => Hosts.OkAsync(host, $"""
        : > capture
        tcpdump -i {link} -nAl --immediate-mode ip and not port 6443 >> capture 2>&1 &
        until grep -q listening capture; do sleep 0.1; done
        ({InPod(Fetch(pod))}) > page
        bash -c 'echo end-of-capture > /dev/udp/{peer}/9'
        until grep -q end-of-capture capture; do sleep 0.1; done
        kill $!; cat capture
        """);

    /// <summary>Starts the ingress proxy, and waits until the Ingress has an address.</summary>
    protected async Task AssertIngressAtAsync(string address)
    {
        await ApplyAsync("""
            apiVersion: networking.k8s.io/v1
            kind: Ingress
            metadata: {name: web}
            spec:
              rules:
              - host: web.test
                http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 8080}}}}]}
            ---
            {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 8080}]}}
            """);
        await UntilAsync(1, $"{Admin}controlplane get ingress web", $@"{Regex.Escape(address)}\b");
    }

    /// <summary>Gives a host a user's kubeconfig for <see cref="Alice"/>, and returns its first server.</summary>
    protected async Task<string> AddUserAsync(int laptop)
    {
        await AdminAsync("controlplane user add alice --role view --namespace default");
        Copy("alice.kubeconfig", laptop);
        return Regex.Match(await AdminAsync("cat alice.kubeconfig"), @"server: (\S+)").Groups[1].Value;
    }

    protected Task<string> DenyIngressAsync() =>
        ApplyAsync("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {}}");
}
