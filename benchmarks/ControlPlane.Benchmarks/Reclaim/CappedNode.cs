using System.Globalization;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Runtimes.Processes;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Reclaim;

/// <summary>
/// An agent and its pods inside one memory cgroup, which the agent sees as the root, as it would in a container.
/// </summary>
internal sealed class CappedNode : IAsyncDisposable
{
    private static readonly bool IsV2 = ControlGroup.V1Hierarchies.Count == 0;
    private static readonly string Hierarchy = IsV2 ? ControlGroup.HostRoot : $"{ControlGroup.HostRoot}/memory";

    private readonly string _cgroup = $"{Hierarchy}/controlplane-benchmark-{Guid.NewGuid():n}";
    private readonly string _data;
    private readonly string _kubeConfig;
    private readonly int _limitMebibytes;
    private BinaryProcess? _agent;

    public CappedNode(string name, string data, string kubeConfig, int limitMebibytes)
    {
        Name = name;
        _data = data;
        _kubeConfig = kubeConfig;
        _limitMebibytes = limitMebibytes;
        Directory.CreateDirectory($"{_cgroup}/agent");
        File.WriteAllText($"{_cgroup}/{(IsV2 ? "memory.max" : "memory.limit_in_bytes")}", $"{limitMebibytes}M");
        var swap = $"{_cgroup}/{(IsV2 ? "memory.swap.max" : "memory.swappiness")}";
        if (File.Exists(swap)) File.WriteAllText(swap, "0");
        StartAgent();
    }

    public string Name { get; }

    public string Output => _agent?.Output ?? "";

    public long UsedMebibytes => new CgroupMemory(_cgroup, IsV2).UnreclaimableBytes!.Value >> 20;

    /// <summary>The log files of all container runs.</summary>
    public IEnumerable<string> Logs => Subdirectories($"{_data}/pods")
        .SelectMany(pod => Subdirectories($"{pod}/logs")).SelectMany(runs => Directory.GetFiles(runs, "*.log"));

    public void StartAgent() => _agent = BinaryProcess.Start("unshare", _data, null,
    [
        "--mount", "sh", "-ec",
        $"echo $$ >{_cgroup}/agent/cgroup.procs; mount --bind {_cgroup} {Hierarchy}; exec \"$@\"", "sh",
        BinaryProcess.BinaryPath, "agent", "--kubeconfig", _kubeConfig, "--data", _data, "--name", Name,
        "--node-ip", "127.0.0.1", "--runtime", "images", "--usage-interval", "1s",
        "--memory-capacity", $"{_limitMebibytes}Mi",
    ]);

    public async Task KillAgentAsync()
    {
        if (_agent is null) return;
        if (!_agent.HasExited) _agent.KillHard();
        await _agent.DisposeAsync();
        _agent = null;
    }

    /// <summary>Sets the <c>oom_score_adj</c> of all processes below a top-level cgroup.</summary>
    public void SetOomScore(string parent, int score)
    {
        foreach (var pid in PidsBelow($"{_cgroup}/{parent}"))
        {
            File.WriteAllText($"/proc/{pid}/oom_score_adj", $"{score}");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await KillAgentAsync();
        while (PidsBelow(_cgroup) is { Count: > 0 } pids)
        {
            pids.ForEach(Native.KillAndReleaseMemory);
            await Task.Delay(50);
        }

        foreach (var log in Logs.ToList()) NativeContainers.CleanUp(Path.ChangeExtension(log, null));
        foreach (var directory in Directory.GetDirectories(_cgroup, "*", SearchOption.AllDirectories)
            .OrderByDescending(path => path.Length).Append(_cgroup))
        {
            Directory.Delete(directory);
        }
    }

    private static string[] Subdirectories(string path) => Directory.Exists(path) ? Directory.GetDirectories(path) : [];

    private static List<int> PidsBelow(string cgroup) =>
    [
        .. Directory.GetFiles(cgroup, "cgroup.procs", SearchOption.AllDirectories).SelectMany(File.ReadAllLines)
            .Select(pid => int.Parse(pid, CultureInfo.InvariantCulture)).Where(pid => pid > 0),
    ];
}
