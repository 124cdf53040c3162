using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Linux;
using ControlPlane.Conformance.Deploy;
using ControlPlane.Harness;
using ControlPlane.Harness.Disks;
using ControlPlane.Harness.Images;
using ControlPlane.Server.Security;

namespace ControlPlane.Conformance.Visitors;

/// <summary>
/// Three hosts with default settings, each with a server, an agent and the ingress, and a deployed app of three
/// replicas. The tests of one class share it, because it takes long to set up.
/// </summary>
public sealed class VisitedCluster : IAsyncDisposable
{
    internal const string AppHost = "shop.example";
    internal const string Page = "open\n";
    internal const int ReplicaCpuMilli = 100;

    // Three busy hosts must leave some of two cores to the visitors.
    internal const double HostCores = 0.5;

    // nginx keeps connections alive, so the proxy has some to a host when it dies.
    private const string NginxSettings = """
        daemon off; pid /dev/shm/pid; events {}
        http {
          client_body_temp_path /dev/shm; proxy_temp_path /dev/shm; fastcgi_temp_path /dev/shm;
          uwsgi_temp_path /dev/shm; scgi_temp_path /dev/shm;
          access_log off; server { listen 8080; root /app; }
        }
        """;

    private readonly Scratch _scratch = new();
    private readonly int _id = Scratch.FreePorts(1)[0];
    private Task? _started;
    private int _releaseCount;

    internal List<VisitedHost> Hosts { get; } = [];

    internal JsonCluster Api { get; private set; } = null!;

    internal Kubectl Kubectl { get; private set; } = null!;

    /// <summary>A webhook that the servers can reach.</summary>
    internal WebhookInbox Inbox { get; private set; } = null!;

    internal string ServiceAddress { get; private set; } = "";

    /// <summary>The app's image, which also has BusyBox.</summary>
    internal string Image { get; private set; } = "";

    internal string Output => string.Concat(Hosts.Select(host => $"{host.Name}:\n{host.Output}"));

    /// <summary>The working directory of <see cref="RunAsync(string[])"/>.</summary>
    internal Scratch Scratch => _scratch;

    /// <summary>The start of all addresses. Reserved for testing (RFC 2544), beside the range of MachinePool.</summary>
    internal string Network => $"198.19.{_id % 256}";

    private string Switch => $"visit{_id}";

    private string KubeConfig => _scratch["kubeconfig"];

    private string InitialCluster => string.Join(',', Hosts.Select(host => $"{host.Name}={host.Address}:7000"));

    /// <summary>Starts the cluster at the first call. Skips the test if a prerequisite is missing.</summary>
    internal Task EnsureStartedAsync() => _started ??= StartAsync();

    internal Task SetOffAsync(VisitedHost host, bool isOff) =>
        isOff ? host.CutPowerAsync() : host.BootAsync(InitialCluster);

    internal async Task<VisitedHost> LeaderAsync()
    {
        var members = JsonNode.Parse(await RunAsync("member", "list", "-o=json")).Items("members");
        var leader = members.Single(member => member.Text("role") == "leader").Text("name");
        return Hosts.Single(host => host.Name == leader);
    }

    /// <summary>Replaces all replicas by a release, and waits for that.</summary>
    /// <param name="server">The only server that the client uses. By default, it knows all.</param>
    internal Task RollOutAsync(VisitedHost? server = null)
    {
        var kubeConfig = server is null ? KubeConfig : KubeConfigOf(server);
        return RunAsync("app", "config", "set", $"RELEASE={++_releaseCount}", "-a", "shop", "--kubeconfig", kubeConfig);
    }

    /// <summary>Connects to one server. <see cref="Api"/> would first wait for a silent one.</summary>
    internal JsonCluster ApiOf(VisitedHost host) => new(KubeConfigOf(host));

    internal string KubeConfigOf(VisitedHost host) => _scratch[$"{host.Name}.kubeconfig"];

    /// <summary>Returns the node of each replica that is ready and not terminating.</summary>
    internal async Task<List<string>> ReplicaNodesAsync(JsonCluster? api = null)
    {
        const string Pods = "/api/v1/namespaces/default/pods?labelSelector=controlplane.dev/app=shop&resourceVersion=0";
        var pods = await (api ?? Api).FindAsync(Pods);
        return [.. pods.Items("items").Where(IsServing).Select(pod => pod.Text("spec", "nodeName"))];
    }

    /// <summary>Returns each node's <c>Ready</c> condition, with the time of its last change.</summary>
    internal async Task<Dictionary<string, string>> NodeStatesAsync()
    {
        var nodes = await Api.FindAsync("/api/v1/nodes");
        return nodes.Items("items").ToDictionary(node => node.Text("metadata", "name"), node =>
            $"{ReadinessOf(node).Text("status")} since {ReadinessOf(node).Text("lastTransitionTime")}");
    }

    /// <summary>Waits until all servers, nodes and proxies work, and the app has three ready replicas.</summary>
    internal async Task UntilHealthyAsync()
    {
        await Eventually.BecomesAsync(() => TryRunAsync("member", "list"), list => list.ExitCode == 0
            && !list.Output.Contains("unreachable") && !list.Output.Contains("full"));
        await Eventually.BecomesAsync(() => Api.FindAsync("/api/v1/nodes"), nodes => nodes.Items("items")
            .Count(node => IsServing(node) && node.Count("spec", "taints") == 0) == 3);
        await Eventually.BecomesAsync(() => Api.FindAsync("/api/v1/namespaces/kube-system/pods"),
            pods => pods.Items("items").Count(IsServing) == 3);
        await Eventually.BecomesAsync(() => ReplicaNodesAsync(), nodes => nodes.Count == 3);
    }

    /// <summary>Runs a command of the binary, and returns its output.</summary>
    internal async Task<string> RunAsync(params string[] arguments)
    {
        var result = await TryRunAsync(arguments);
        Assert.True(result.ExitCode == 0, $"controlplane {string.Join(' ', arguments)}: {result}");
        return result.Output;
    }

    public async ValueTask DisposeAsync()
    {
        Api?.Dispose();
        if (Inbox is not null) await Inbox.DisposeAsync();
        foreach (var host in Hosts) await host.DisposeAsync();
        if (Hosts.Count > 0) await BinaryProcess.RunAsync("ip", "/", null, ["link", "delete", Switch]);
        RecursiveDelete.Delete(_scratch.DirectoryPath);
    }

    private static JsonObject? ReadinessOf(JsonObject item) =>
        item.Items("status", "conditions").FirstOrDefault(condition => condition.Text("type") == "Ready");

    internal static bool IsServing(JsonObject item) =>
        ReadinessOf(item).Text("status") == "True" && item.At("metadata", "deletionTimestamp") is null;

    private async Task StartAsync()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can make hosts");
        foreach (var program in (string[])["ip", "nft", "nginx", "busybox", "mkfs.ext4", "fsfreeze", "cc", "socat"])
        {
            Assert.SkipWhen(TestImage.FindBinary(program) is null, $"{program} is not installed");
        }

        Kubectl = await Kubectl.FindAsync(Kubectl.Newest, KubeConfig, _scratch);
        Assert.NotNull(await FaultLibrary.CompileAsync(_scratch.DirectoryPath));
        await RaisePriorityAsync();
        await StartHostsAsync();
        await DeployAsync();
        foreach (var host in Hosts) host.Limits.LimitCpu(HostCores);
    }

    // A request that waits for this process to be scheduled would count against the cluster. New threads inherit it.
    private static async Task RaisePriorityAsync()
    {
        var threads = Directory.GetDirectories("/proc/self/task").Select(path => Path.GetFileName(path));

        // It fails for a thread that has ended meanwhile, and goes on with the others.
        var result = await BinaryProcess.RunAsync("renice", "/", null, ["--priority", "-15", "-p", .. threads]);
        Assert.Contains("-15", result.Output);
    }

    private async Task StartHostsAsync()
    {
        foreach (var number in (int[])[1, 2, 3])
        {
            Hosts.Add(new(number, $"{Network}.{number}", Switch, _scratch[$"{number}"]));
        }

        var created = await BinaryProcess.RunAsync("sh", _scratch.DirectoryPath, null,
        [
            "-ec", $"""
            ip link add {Switch} address 0a:00:00:00:00:01 up type bridge; ip address add {Network}.254/24 dev {Switch}
            '{BinaryProcess.BinaryPath}' init --data seed --hosts {string.Join(',', Hosts.Select(host => host.Address))}
            """,
        ]);
        Assert.True(created.ExitCode == 0, $"{created}");
        var keys = PkiDirectory.OpenOrCreate(_scratch["seed"], [], TimeProvider.System);
        var urls = Hosts.ConvertAll(host => new Uri($"https://{host.Address}:6443"));
        AdminKubeConfig.Write(KubeConfig, [.. urls], keys);
        foreach (var (host, url) in Hosts.Zip(urls))
        {
            AdminKubeConfig.Write(KubeConfigOf(host), [url], keys);
        }

        foreach (var host in Hosts) await host.FormatDiskAsync(_scratch["seed"]);
        foreach (var host in Hosts) await host.BootAsync(InitialCluster);
        await Eventually.UntilAsync(
            () => Hosts.TrueForAll(host => host.Output.AsSpan().Count("Ready: ") >= 2), () => Output);

        Api = new(KubeConfig);
        await Kubectl.OkAsync("label", "nodes", "--all", "controlplane.dev/ingress=true");
        Inbox = await WebhookInbox.StartAsync(IPAddress.Parse($"{Network}.254"));
    }

    private async Task DeployAsync()
    {
        BusyBoxImage.Build("nginx").Save(_scratch["base.tar"], "nginx");
        Directory.CreateDirectory(_scratch["shop"]);
        File.WriteAllText(_scratch["shop/index.html"], Page);
        File.WriteAllText(_scratch["shop/nginx.conf"], NginxSettings);
        var nginx = TestImage.FindBinary("nginx");
        File.WriteAllText(_scratch["shop/Procfile"], $"web: {nginx} -e stderr -c /app/nginx.conf");
        File.WriteAllText(
            _scratch["shop/Appfile.yaml"], $"processes: {{web: {{replicas: 3, cpu: {ReplicaCpuMilli}m}} }}");
        await RunAsync("deploy", "shop", "--from", "base.tar", "--host", AppHost, "--port", "8080");

        var deployment = await Api.FindAsync("/apis/apps/v1/namespaces/default/deployments/shop-web");
        Image = deployment.Items("spec", "template", "spec", "containers").Single().Text("image");
        ServiceAddress = (await Api.FindAsync("/api/v1/namespaces/default/services/shop")).Text("spec", "clusterIP");
    }

    private Task<Finished> TryRunAsync(params string[] arguments) => BinaryProcess.RunAsync(
        BinaryProcess.BinaryPath, _scratch.DirectoryPath,
        new Dictionary<string, string> { ["KUBECONFIG"] = KubeConfig }, arguments);
}
