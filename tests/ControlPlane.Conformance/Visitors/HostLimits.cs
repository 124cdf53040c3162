using ControlPlane.Agent.Linux;

namespace ControlPlane.Conformance.Visitors;

/// <summary>The cgroup (v1 or v2) that confines one host and its pods.</summary>
internal sealed class HostLimits
{
    public const long MemoryBytes = 2L << 30;

    // A short period, so that throttling adds little to a request's latency.
    private const int PeriodMicroseconds = 20_000;

    private static readonly bool IsV2 = File.Exists($"{ControlGroup.HostRoot}/cgroup.controllers");

    private readonly string _name;

    /// <param name="name">Must be unique on this machine.</param>
    public HostLimits(string name)
    {
        _name = name;
        foreach (var directory in Directories) Directory.CreateDirectory(directory);
        Write("memory", IsV2 ? "memory.max" : "memory.limit_in_bytes", $"{MemoryBytes}");

        // Other work on this machine must not take the host's CPU time.
        Write("cpu", IsV2 ? "cpu.weight" : "cpu.shares", IsV2 ? "2000" : "20000");
        LimitCpu(1);
    }

    public IEnumerable<string> Directories =>
        ((string[])["cpu", "cpuacct", "memory", "pids"]).Select(DirectoryOf).Distinct();

    public void LimitCpu(double cores)
    {
        var quota = (int)(cores * PeriodMicroseconds);
        if (IsV2)
        {
            Write("cpu", "cpu.max", $"{quota} {PeriodMicroseconds}");
            return;
        }

        Write("cpu", "cpu.cfs_period_us", $"{PeriodMicroseconds}");
        Write("cpu", "cpu.cfs_quota_us", $"{quota}");
    }

    /// <summary>Removes the groups that a boot has created. Returns false while one still has a process.</summary>
    public bool TryRemoveChildren()
    {
        try
        {
            var children =
                Directories.SelectMany(own => Directory.GetDirectories(own, "*", SearchOption.AllDirectories));
            foreach (var child in children.OrderByDescending(path => path.Length).ToList()) Directory.Delete(child);

            // A group that gives controllers to its children cannot take the next init process.
            if (IsV2) Write("cpu", "cgroup.subtree_control", "-cpu -memory -pids");
            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }

    public void Remove()
    {
        foreach (var directory in Directories.Where(Directory.Exists)) Directory.Delete(directory);
    }

    private string DirectoryOf(string controller) => Path.Combine(ControlGroup.HostRoot, IsV2 ? "" : controller, _name);

    private void Write(string controller, string file, string value) =>
        File.WriteAllText(Path.Combine(DirectoryOf(controller), file), value);
}
