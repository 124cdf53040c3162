using System.Text.Json;

namespace ControlPlane.Harness;

/// <summary>Several real servers on loopback that form one cluster, as an operator would start them.</summary>
public sealed class ServerGroup : IAsyncDisposable
{
    private readonly Scratch _scratch;
    private readonly int[] _apiPorts;
    private readonly int[] _peerPorts;
    private readonly int[] _etcdPorts;
    private readonly BinaryProcess?[] _servers;
    private readonly EtcdServer? _etcd;
    private readonly string[] _flags;
    private BinaryProcess? _agent;
    private string[] _cgroups = [];

    private ServerGroup(Scratch scratch, int count, EtcdServer? etcd, string[] flags)
    {
        _scratch = scratch;
        _etcd = etcd;
        _flags = flags;
        var ports = Scratch.FreePorts(count * 3);
        _apiPorts = ports[..count];
        _peerPorts = ports[count..(2 * count)];
        _etcdPorts = ports[(2 * count)..];
        _servers = new BinaryProcess?[count];
    }

    public int Count => _servers.Length;

    public BinaryProcess? Agent => _agent;

    /// <summary>The servers' external etcd, or null if they use the embedded store.</summary>
    public EtcdServer? Etcd => _etcd;

    public BinaryProcess Server(int index) =>
        _servers[index] ?? throw new InvalidOperationException($"server {index} is not running");

    public bool IsRunning(int index) => _servers[index] is { HasExited: false };

    /// <summary>A kubeconfig that points at one server.</summary>
    public string KubeConfig(int index) => _scratch[$"kubeconfig-{index}"];

    /// <summary>Returns the address of a server's etcd endpoint.</summary>
    public string EtcdEndpoint(int index) => $"127.0.0.1:{_etcdPorts[index]}";

    public string Url(int index) => $"https://127.0.0.1:{_apiPorts[index]}";

    /// <param name="onEtcd">Whether to use a dedicated external etcd. Null defers to <see cref="TestStore"/>.</param>
    /// <param name="flags">Additional flags for every server.</param>
    public static async Task<ServerGroup> StartAsync(
        Scratch scratch, int count, bool? onEtcd = null, params string[] flags)
    {
        var etcd = onEtcd ?? TestStore.IsEtcd ? await EtcdServer.StartAsync(scratch["etcd"]) : null;
        return await StartAsync(new ServerGroup(scratch, count, etcd, flags));
    }

    /// <summary>Starts one server with the embedded store in each cgroup directory.</summary>
    public static Task<ServerGroup> StartInCgroupsAsync(Scratch scratch, string[] cgroups, params string[] flags) =>
        StartAsync(new ServerGroup(scratch, cgroups.Length, etcd: null, flags) { _cgroups = cgroups });

    private static async Task<ServerGroup> StartAsync(ServerGroup group)
    {
        var scratch = group._scratch;
        var count = group.Count;
        var init = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath,
            scratch.DirectoryPath, null, ["init", "--data", scratch["seed"], "--hosts", "127.0.0.1"]);
        if (init.ExitCode != 0) throw new InvalidOperationException($"init failed: {init}");
        for (var index = 0; index < count; index++)
        {
            CopyDirectory(scratch["seed"], scratch[$"s{index}"]);
            var kubeconfig = await File.ReadAllTextAsync(Path.Combine(scratch["seed"], "kubeconfig"));
            await File.WriteAllTextAsync(
                group.KubeConfig(index), kubeconfig.Replace("https://127.0.0.1:6443", group.Url(index)));
        }

        for (var index = 0; index < count; index++) group.Start(index);
        for (var index = 0; index < count; index++)
        {
            await group.Server(index).WaitForLineAsync("Ready: ");
        }

        return group;
    }

    /// <summary>
    /// For tests that assume one leader until they kill it. By default, a busy host can cause an election.
    /// </summary>
    public static Task<ServerGroup> StartWithSteadyLeaderAsync(Scratch scratch, int count) =>
        StartAsync(scratch, count, flags: TestStore.IsEtcd ? [] : ["--election-timeout", "4s"]);

    public void Start(int index)
    {
        if (_etcd is not null)
        {
            _servers[index] =
                BinaryProcess.Start(
                    _scratch.DirectoryPath, ["server", "--name", $"s{index}", "--data", _scratch[$"s{index}"],
                "--listen", $"127.0.0.1:{_apiPorts[index]}", "--etcd-servers", _etcd.Url, .. _flags]);
            return;
        }

        var members = string.Join(',', _peerPorts.Select((port, at) => $"s{at}=127.0.0.1:{port}"));
        // One server bootstraps the cluster on its first start, and the others join it.
        string[] state = index == 0
            && !Directory.Exists(Path.Combine(_scratch["s0"], "store")) ? ["--initial-cluster-state", "new"] : [];
        string[] arguments =
        [
            "server", "--name", $"s{index}", "--data", _scratch[$"s{index}"],
            "--listen", $"127.0.0.1:{_apiPorts[index]}", "--peer-listen", $"127.0.0.1:{_peerPorts[index]}",
            "--initial-cluster", members, .. state, "--etcd-listen", EtcdEndpoint(index), "--etcd-tls", "false",
            .. _flags,
        ];

        // An inherited limit on the heap would hide the cgroup's lower one from the runtime.
        const string Enter = "echo 0 >$0/cgroup.procs; unset DOTNET_GCHeapHardLimit; exec \"$@\"";
        _servers[index] = _cgroups.Length == 0
            ? BinaryProcess.Start(_scratch.DirectoryPath, arguments)
            : BinaryProcess.Start("/bin/sh", _scratch.DirectoryPath, null,
                ["-ec", Enter, _cgroups[index], BinaryProcess.BinaryPath, .. arguments]);
    }

    /// <summary>Starts an agent that is configured with only one server's address.</summary>
    public void StartAgent(int server, params string[] arguments) =>
        _agent = BinaryProcess.Start(
            _scratch.DirectoryPath, ["agent", "--kubeconfig", KubeConfig(server),
                "--data", _scratch["agent"], .. arguments]);

    /// <summary><c>kill -9</c>; the server can be started again with <see cref="Start"/>.</summary>
    public async Task KillAsync(int index)
    {
        var server = Server(index);
        server.KillHard();
        await server.WaitForExitAsync();
        _servers[index] = null;
    }

    /// <summary>Waits until the members report a leader, and returns its index.</summary>
    public async Task<int> LeaderAsync()
    {
        var leader = -1;
        Finished? response = null;
        await Eventually.UntilAsync(HasLeaderAsync, () => $"no server leads; the last response was: {response}");
        return leader;

        async Task<bool> HasLeaderAsync()
        {
            for (var index = 0; index < Count; index++)
            {
                if (!IsRunning(index)) continue;
                response = await BinaryProcess.RunAsync(BinaryProcess.BinaryPath,
                    _scratch.DirectoryPath, null, ["member", "list", "-o", "json", "--kubeconfig", KubeConfig(index)]);
                if (response.ExitCode != 0) continue;
                foreach (var member in JsonDocument.Parse(response.Output).RootElement.GetProperty("members")
                    .EnumerateArray())
                {
                    if (member.GetProperty("role").GetString() != "leader") continue;
                    leader = int.Parse(member.GetProperty("name").GetString()![1..]);
                    if (IsRunning(leader)) return true;
                }
            }

            return false;
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_agent is not null) await _agent.DisposeAsync();
        await Task.WhenAll(_servers.OfType<BinaryProcess>().Select(server => server.DisposeAsync().AsTask()));
        if (_etcd is not null) await _etcd.DisposeAsync();
    }

    private static void CopyDirectory(string from, string to)
    {
        Directory.CreateDirectory(to);
        foreach (var directory in Directory.EnumerateDirectories(from, "*", SearchOption.AllDirectories))
        {
            Directory.CreateDirectory(directory.Replace(from, to));
        }

        foreach (var file in Directory.EnumerateFiles(from, "*", SearchOption.AllDirectories))
        {
            File.Copy(file, file.Replace(from, to));
        }
    }
}
