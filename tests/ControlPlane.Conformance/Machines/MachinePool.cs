using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Linux;
using ControlPlane.Harness;
using ControlPlane.Harness.Images;
using ControlPlane.Server.Security;

namespace ControlPlane.Conformance.Machines;

/// <summary>
/// A server, a registry and agents that join by token. Each agent has its own network, mount and PID namespaces, like a
/// separate host, so its pods die with it.
/// </summary>
internal sealed class MachinePool : IAsyncDisposable
{
    private static readonly string[] UnshareFlags = ["--net", "--pid", "--fork", "--mount-proc", "--kill-child"];

    private readonly int _port = Scratch.FreePorts(1)[0];
    private readonly Dictionary<string, BinaryProcess> _machines = [];
    private readonly Stack<IAsyncDisposable> _servers = [];

    public Scratch Scratch { get; } = new();

    /// <summary>The registry that agents use in place of Docker Hub.</summary>
    public FakeRegistry Registry { get; } = new();

    /// <summary>The host and port of <see cref="Registry"/>, once started.</summary>
    public string RegistryAddress { get; private set; } = "";

    /// <summary>Additional server flags, each preceded by a space.</summary>
    public string ServerFlags { get; set; } = "";

    public Dictionary<string, string> ServerEnvironment { get; } = [];

    /// <summary>The time without a heartbeat after which a node is unreachable. As in the product.</summary>
    public string NodeGracePeriod { get; init; } = "40s";

    public int ServerCount { get; set; } = 1;

    /// <summary>The servers by name: <c>s</c>, <c>s2</c>, <c>s3</c> and so on.</summary>
    public Dictionary<string, BinaryProcess> Servers { get; } = [];

    public Dictionary<string, int> ApiPorts { get; } = [];

    public BinaryProcess Server => _servers.OfType<BinaryProcess>().Single();

    public string KubeConfig => Scratch["kubeconfig"];

    public string Output => string.Concat(_machines.Select(machine => $"{machine.Key}:\n{machine.Value.Output}"));

    private string Switch => $"pool{_port}";

    /// <summary>Returns the address of <c>machine-N</c>, in the range reserved for testing (RFC 2544).</summary>
    public string AddressOf(int number) => $"198.18.{_port % 256}.{number}";

    /// <summary>Starts everything. Skips the test if a prerequisite is missing.</summary>
    /// <param name="kinds">One host type per machine, as defined in <c>machine.sh</c>.</param>
    public async Task StartAsync(params string[] kinds)
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can make networks and run images");
        Assert.SkipWhen(TestImage.FindBinary("ip") is null, "ip (iproute2) is not installed");
        var trial = await RunAsync("unshare", [.. UnshareFlags, "sh", "-ec",
            "ip link add name t type vxlan id 1 dstport 1; ip link add name b type bridge"]);
        Assert.SkipUnless(trial.ExitCode == 0, $"this machine allows no namespaces, VXLAN or bridges: {trial.Error}");

        AddImages();
        var host = AddressOf(254);
        await ShellAsync($"ip link add {Switch} address 0a:00:00:00:00:01 up type bridge;"
            + $"ip address add {host}/24 dev {Switch};"
            + $"'{BinaryProcess.BinaryPath}' init --data server --hosts {host}");
        var (registry, mirror) = await Registry.ServeAsync(IPAddress.Parse(host));
        _servers.Push(registry);
        RegistryAddress = mirror;
        await StartServersAsync(host);
        foreach (var (index, kind) in kinds.Index()) await AddMachineAsync(index + 1, kind, host, mirror);
        foreach (var machine in _machines.Values) await machine.WaitForLineAsync("Ready: ");
    }

    /// <summary>Runs a script in a machine's directory.</summary>
    /// <returns>Its output.</returns>
    public async Task<string> OnAsync(string machine, string script)
    {
        var spaces = $"/proc/{_machines[machine].Id}/ns";
        return (await RunAsync("nsenter", [$"--mount={spaces}/mnt", $"--net={spaces}/net",
            $"--pid={spaces}/pid_for_children", "sh", "-c", $"cd '{Scratch[machine]}'; {script}"])).Output;
    }

    /// <summary>Returns the path at which this process reaches a machine's absolute path, with its mounts.</summary>
    public string PathOn(string machine, string path) => $"/proc/{_machines[machine].Id}/root{path}";

    public void CutPower(string machine) => _machines[machine].KillTree();

    /// <summary>Starts a machine again after <see cref="CutPower"/>, with its files.</summary>
    public async Task BootAsync(int number, string kind)
    {
        var name = $"machine-{number}";
        await _machines[name].WaitForExitAsync();
        await _machines[name].DisposeAsync();
        await RunAsync("ip", ["link", "delete", $"{Switch}-{number}"]);
        await AddMachineAsync(number, kind, AddressOf(254), RegistryAddress);
        await _machines[name].WaitForLineAsync("Ready: ");
    }

    /// <summary>Signals the process that restarts a machine's agent.</summary>
    public Task SignalInitAsync(string machine, string signal) =>
        ShellAsync($"kill -{signal} $(ps -o pid= --ppid {_machines[machine].Id})");

    /// <summary>Unplugs or plugs in a machine at the switch.</summary>
    public Task SetLinkAsync(string machine, bool isUp) =>
        ShellAsync($"ip link set {Switch}-{machine.Split('-')[1]} {(isUp ? "up" : "down")}");

    public async Task<string> LeaderAsync()
    {
        var list = await RunAsync(BinaryProcess.BinaryPath, ["member", "list", "-o=json", "--kubeconfig", KubeConfig]);
        return JsonNode.Parse(list.Output).Items("members").Single(one => one.Text("role") == "leader").Text("name");
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var machine in _machines.Values)
        {
            machine.KillTree();
            await machine.WaitForExitAsync();
            await machine.DisposeAsync();
        }

        foreach (var server in _servers) await server.DisposeAsync();
        await RunAsync("sh", ["-c", $"ip link delete {Switch}; for pod in $(ls machine-*/pods); do "
            + $"rmdir {ControlGroup.HostRoot}/*/controlplane/$pod-* {ControlGroup.HostRoot}/controlplane/$pod-*; done"]);
        await RunAsync("sh", ["-c", "for own in $(cat *.cgroups); do find $own -type d -delete; done"]);
        Registry.Dispose();
        RecursiveDelete.Delete(Scratch.DirectoryPath);
    }

    private async Task StartServersAsync(string host)
    {
        var members = Scratch.FreePorts(2 * ServerCount).Chunk(2).Select((ports, index) => (
            Suffix: index == 0 ? "" : $"{index + 1}",
            Api: $"{host}:{(index == 0 ? _port : ports[0])}",
            Peer: $"{host}:{ports[1]}")).ToList();
        AdminKubeConfig.Write(KubeConfig, [.. members.Select(member => new Uri($"https://{member.Api}"))],
            PkiDirectory.OpenOrCreate(Scratch["server"], [], TimeProvider.System));
        foreach (var member in members.Skip(1)) await ShellAsync($"cp -a server server{member.Suffix}");
        var cluster = string.Join(',', members.Select(member => $"s{member.Suffix}={member.Peer}"));
        foreach (var (suffix, api, peer) in members)
        {
            ApiPorts[$"s{suffix}"] = IPEndPoint.Parse(api).Port;
            var command = $"server --name s{suffix} --data server{suffix} --listen {api} --peer-listen {peer} "
                + $"--initial-cluster {cluster}{(suffix == "" ? " --initial-cluster-state new" : "")} "
                + $"--node-monitor-grace-period {NodeGracePeriod}{ServerFlags}";
            _servers.Push(Servers[$"s{suffix}"] = BinaryProcess.Start(
                BinaryProcess.BinaryPath, Scratch.DirectoryPath, ServerEnvironment, command.Split(' ')));
        }

        foreach (var server in Servers.Values) await server.WaitForLineAsync("Ready: ");
    }

    private async Task AddMachineAsync(int number, string kind, string host, string mirror)
    {
        var name = $"machine-{number}";
        var machine = BinaryProcess.Start("unshare", Scratch.DirectoryPath, null, [.. UnshareFlags, "sh", "-ec",
            $"""
            echo waits for its cable; read plugged
            ip link set lo up; ip link set eth0 up; ip address add {AddressOf(number)}/24 dev eth0
            ip route add default via {host}
            exec sh -e '{AppContext.BaseDirectory}/Machines/machine.sh' {kind} {name} {mirror} \
                '{BinaryProcess.BinaryPath}' agent --name {name} --data {name} --node-ip {AddressOf(number)} \
                --server https://{host}:{_port} --token-file server/join-token
            """]);
        _machines[name] = machine;
        await machine.WaitForLineAsync("waits for its cable");
        await ShellAsync($"ip link add {Switch}-{number} type veth peer name eth0 netns {machine.Id};"
            + $"ip link set {Switch}-{number} master {Switch} up");
        machine.WriteLine("");
    }

    private void AddImages()
    {
        string[] tools =
            ["sh", "cat", "curl", "cut", "grep", "head", "hostname", "id", "ln", "seq", "sleep", "sort", "wc"];
        foreach (var program in (string[])[.. tools, "nginx", "script", "unshare"])
        {
            Assert.SkipWhen(TestImage.FindBinary(program) is null, $"{program} is not installed");
        }

        Registry.Add("library/tools", TestImage.Of(new() { ["Cmd"] = new JsonArray("sleep", "1000") },
        [
            TestImage.Binaries(tools), TestImage.Layer(TestImage.Text("deleted", "x")),
            TestImage.Layer(TestImage.Text(".wh.deleted", "")),
        ]));
        Registry.Add("library/nginx", TestImage.Nginx("version 1\n"));
        Registry.Add("library/nginx:2", TestImage.Nginx("version 2\n"));
    }

    private Task<Finished> RunAsync(string program, string[] arguments) =>
        BinaryProcess.RunAsync(program, Scratch.DirectoryPath, null, arguments);

    private async Task ShellAsync(string script)
    {
        var result = await RunAsync("sh", ["-ec", script]);
        Assert.True(result.ExitCode == 0, $"{script}: {result}");
    }
}
