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

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);

    private readonly Stack<IAsyncDisposable> _services = [];

    private protected BlankHosts Hosts { get; } = new();

    private FakeRegistry Hub { get; } = new();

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

    /// <summary>Lets the first two hosts pull busybox. Call it before their setup.</summary>
    protected async Task ServeImagesAsync()
    {
        Hub.Add("library/busybox", BusyBoxImage.Build());
        var (registry, mirror) = await Hub.ServeAsync();
        var relays = new LoopbackRelays(Hosts);
        _services.Push(registry);
        _services.Push(relays);
        await relays.ShareAsync(new Uri($"http://{mirror}").Port, 1, 2);
        var setting = $"echo CONTROLPLANE_REGISTRIES=docker.io=http://{mirror} > /etc/default/controlplane-agent";
        await Task.WhenAll(Hosts.OkAsync(1, setting), Hosts.OkAsync(2, setting));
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

    protected Task<string> UntilAsync(int host, string script, string pattern, TimeSpan? timeout = null) =>
        Eventually.BecomesAsync(() => Hosts.OkAsync(host, $"set +e\n{script}\ntrue"),
            printed => Regex.IsMatch(printed, pattern), timeout ?? Timeout);

    /// <summary>Starts a pod that serves <see cref="Marker"/>, and returns its address.</summary>
    protected async Task<string> StartPodAsync(int host)
    {
        await ApplyAsync($$"""
            apiVersion: v1
            kind: Pod
            metadata: {name: web-{{host}}, labels: {app: web} }
            spec:
              nodeName: host-{{host}}
              tolerations: [{operator: Exists}]
              terminationGracePeriodSeconds: 1
              containers:
              - name: web
                image: busybox
                command: [sh, -c, 'echo {{Marker}} > index.html; exec busybox httpd -f -p 8080']
            """);
        var row = await UntilAsync(1, $"{Admin}controlplane get pod web-{host} -o wide", @"Running.*10\.244\.");
        var address = Regex.Match(row, @"10\.244\.\d+\.\d+").Value;
        await UntilAsync(host, Fetch(address), Marker);
        return address;
    }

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

    /// <summary>Returns whether a ping that is wrapped like the tunnel's packets arrives in host 1's pod.</summary>
    /// <param name="target">The address of host 1 to which it is sent.</param>
    /// <param name="node">The node address of host 1.</param>
    /// <param name="source">The source address of the ping.</param>
    /// <param name="prefix">What the sending command is appended to.</param>
    protected async Task<bool> EntersTunnelAsync(
        int host, string target, string node, string pod, string source, string prefix = "")
    {
        var counter = InPod("awk '/^Icmp: [0-9]/ { print $2 }' /proc/net/snmp");
        var before = await Hosts.OkAsync(1, counter);
        await Hosts.OkAsync(host, $"""
            {prefix} /usr/bin/python3 - <<END
            from socket import *
            addresses = inet_aton('{source}') + inet_aton('{pod}')
            start = bytes.fromhex('4500001c000000004001')
            checksum = (-int.from_bytes(start + addresses, 'big') % 0xffff).to_bytes(2, 'big')
            frame = bytes.fromhex('080000000000f4000a59') + inet_aton('{node}') + bytes.fromhex('0a59010101010800')
            packet = frame + start + checksum + addresses + bytes.fromhex('0800f7ff00000000')
            socket(AF_INET, SOCK_DGRAM).sendto(packet, ('{target}', 4789))
            END
            """);
        return before != await Hosts.OkAsync(1, counter);
    }
}
