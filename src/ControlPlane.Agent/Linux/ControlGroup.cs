using System.Globalization;

namespace ControlPlane.Agent.Linux;

/// <summary>
/// The cgroup (v1 or v2) of one container run. It enforces limits and tracks the processes to kill when the container
/// exits.
/// </summary>
internal sealed class ControlGroup
{
    /// <summary>The mount point of the cgroup hierarchies.</summary>
    public const string HostRoot = "/sys/fs/cgroup";

    private const string Parent = "controlplane";

    // A sibling of Parent, so that borrowers also yield to the host's processes, and never use up the pods' CPU share.
    private const string RevocableParent = "controlplane-revocable";

    // A process in uninterruptible sleep can take longer to die. Its empty cgroup is then left behind.
    private const int KillRoundsMax = 400, KillPauseMilliseconds = 5;

    // Only cgroup v1 has cpuacct. Where it is mounted together with cpu, both names lead to one directory.
    private static readonly string[] Controllers = ["pids", "cpu", "cpuacct", "memory"];

    // A quarter of the host's PID limit, so that a fork bomb leaves capacity for other containers.
    private static readonly Lazy<long> PidsMax = new(() => ((string[])["pid_max", "threads-max"])
        .Min(name => long.Parse(File.ReadAllText($"/proc/sys/kernel/{name}"), CultureInfo.InvariantCulture)) / 4);

    private readonly string _root;
    private readonly string _parent;
    private readonly string _name;
    private readonly bool _isV2;

    /// <param name="name">Must be unique on the host.</param>
    /// <param name="root"><see cref="HostRoot"/>, or another directory in tests.</param>
    /// <param name="isRevocable">Whether it belongs to a borrower, which runs in the idle CPU class.</param>
    public ControlGroup(string name, string root = HostRoot, bool isRevocable = false)
    {
        _root = root;
        _parent = isRevocable ? RevocableParent : Parent;
        _name = name;
        _isV2 = File.Exists(Path.Combine(root, "cgroup.controllers"));
    }

    /// <summary>
    /// The cgroup v1 hierarchies from which applications read their limits, as mount options such as
    /// <c>cpu,cpuacct</c>. Empty on cgroup v2.
    /// </summary>
    public static IReadOnlyList<string> V1Hierarchies { get; } = !File.Exists("/proc/self/cgroup") ? [] :
    [
        .. File.ReadLines("/proc/self/cgroup").Select(line => line.Split(':')[1]).Where(
            names => names.Split(',').Any(name => name is "memory" or "cpu" or "cpuacct" or "cpuset" or "pids")),
    ];

    public bool Exists => Directories.Any();

    public bool IsRevocable => _parent == RevocableParent;

    public CgroupMemory Memory => new(DirectoryOf("memory"), _isV2);

    private IEnumerable<string> Directories => Controllers.Select(DirectoryOf).Distinct().Where(Directory.Exists);

    /// <summary>Creates the cgroup. Skips controllers that the host lacks, unless a limit needs them.</summary>
    /// <returns>The files that a single-threaded process writes 0 to in order to join.</returns>
    /// <exception cref="IOException">The kernel lacks a controller or rejects a value.</exception>
    /// <exception cref="UnauthorizedAccessException">This process is not permitted to create cgroups.</exception>
    public IReadOnlyList<string> Create(CgroupLimits limits)
    {
        var available = _isV2 ? [.. Controllers.Intersect(ReadFields(Path.Combine(_root, "cgroup.controllers")))]
            : Array.FindAll(Controllers, name => File.Exists(Path.Combine(_root, name, "cgroup.procs")));
        var directories = available.Select(DirectoryOf).Distinct().ToList();
        foreach (var directory in directories) Directory.CreateDirectory(directory);
        if (_isV2 && available.Length > 0)
        {
            Enable(_root, available);
            Enable(Path.Combine(_root, _parent), available);

            // As with the kubelet, an OOM kill terminates the whole container, not just one process.
            WriteIfPresent("memory", "memory.oom.group", "1");
        }

        if (IsRevocable) SetIdleClass(available);
        if (available.Contains("pids")) Write("pids", "pids.max", Format(PidsMax.Value));
        if (available.Contains("cpu") || limits.CpuQuotaMicroseconds > 0) SetCpu(limits);
        if (limits.MemoryBytes > 0) SetMemory(limits.MemoryBytes);
        ProtectMemory(limits.ProtectedMemoryBytes);
        return [.. directories.Select(directory => Path.Combine(directory, JoinFile(_isV2)))];
    }

    /// <summary>Changes the limits of a running container.</summary>
    /// <exception cref="IOException">Its memory usage exceeds the new limit, or the kernel rejects a value.</exception>
    public void Update(CgroupLimits limits)
    {
        if (limits.MemoryBytes > 0)
        {
            // cgroup v2 would accept the limit and OOM-kill the container.
            var usage = ReadFields(Path.Combine(DirectoryOf("memory"), "memory.current")).FirstOrDefault();
            if (long.TryParse(usage, CultureInfo.InvariantCulture, out var bytes) && bytes > limits.MemoryBytes)
            {
                throw new IOException($"the container uses {bytes} bytes of memory, more than its new limit");
            }

            SetMemory(limits.MemoryBytes);
        }

        SetCpu(limits);
        ProtectMemory(limits.ProtectedMemoryBytes);
    }

    /// <summary>Returns the files through which another process joins. See <see cref="Create"/>.</summary>
    /// <param name="groups">
    /// The lines of <c>/proc/PID/cgroup</c> for the main process. If that has moved to a child of this cgroup, as
    /// systemd does, cgroup v2 admits no process here.
    /// </param>
    public IReadOnlyList<string> JoinFiles(IReadOnlyList<string> groups)
    {
        var child = !_isV2 ? null : groups.Select(line => line.Split($"/{_parent}/{_name}/", 2))
            .FirstOrDefault(parts => parts is [['0', ':', ..], _])?[1];
        return [.. Directories.Select(directory => Path.Join(directory, child, JoinFile(_isV2)))];
    }

    /// <summary>Returns whether the OOM killer has killed a process in this cgroup.</summary>
    public bool WasOomKilled()
    {
        var file = Path.Combine(DirectoryOf("memory"), _isV2 ? "memory.events" : "memory.oom_control");
        return File.Exists(file) && File.ReadLines(file).Any(
            line => line.Split(' ') is ["oom_kill", var count] && count != "0");
    }

    /// <summary>Kills all processes in the cgroup and blocks until they have exited, for at most two seconds.</summary>
    public void Kill()
    {
        for (var round = 0; round < KillRoundsMax && ReadPids() is { Count: > 0 } members; round++)
        {
            foreach (var pid in members) _ = Native.Kill(pid, Native.SigKill);
            Thread.Sleep(KillPauseMilliseconds);
        }
    }

    /// <summary>
    /// Kills all processes and frees their memory on the calling thread. In the idle class, they would get no CPU time
    /// to do so while the node is busy.
    /// </summary>
    public void KillAndReleaseMemory() => ReadPids().ForEach(Native.KillAndReleaseMemory);

    /// <summary>Lowers the <c>oom_score_adj</c> of the processes that have a higher one.</summary>
    public void LowerOomScore(int score) => ReadPids().ForEach(pid => OomScore.Lower(pid, score));

    public CgroupMeter CreateMeter() => new(DirectoryOf("cpuacct"), DirectoryOf("memory"), _isV2);

    /// <summary>Returns the first number of a kernel file, or the one after a key. Null if there is none.</summary>
    public static long? ReadNumber(string file, string? key = null)
    {
        var fields = key is null ? ReadFields(file) : ReadFields(file).SkipWhile(field => field != key).Skip(1);
        return long.TryParse(fields.FirstOrDefault(), CultureInfo.InvariantCulture, out var number) ? number : null;
    }

    /// <summary>Returns a controller's directory in a cgroup that another runtime has created, or null.</summary>
    /// <param name="groups">The lines of <c>/proc/PID/cgroup</c> for one of its processes.</param>
    /// <param name="id">The container's ID, which is part of the cgroup's name.</param>
    public static string? FindDirectory(IReadOnlyList<string> groups, string id, string controller, string root)
    {
        var hierarchy = File.Exists(Path.Combine(root, "cgroup.controllers")) ? "" : controller;
        var names = groups.Select(line => line.Split(':', 3))
            .Where(parts => parts[1].Split(',').Contains(hierarchy))
            .SelectMany(parts => parts[2].Split('/')).ToList();

        // The process can be in a child of that cgroup, and the hierarchy can be mounted from a subtree.
        var count = names.FindIndex(name => name.Contains(id, StringComparison.Ordinal)) + 1;
        return Enumerable.Range(0, count).Select(skipped => Path.Join([root, hierarchy, .. names[skipped..count]]))
            .FirstOrDefault(Directory.Exists);
    }

    /// <summary>Applies the PID limit to another runtime's cgroup, unless it has a lower one.</summary>
    /// <inheritdoc cref="FindDirectory"/>
    public static void LimitPids(IReadOnlyList<string> groups, string id)
    {
        if (FindDirectory(groups, id, "pids", HostRoot) is not { } directory) return;
        var file = Path.Combine(directory, "pids.max");
        if (!File.Exists(file) || ReadNumber(file) <= PidsMax.Value) return;
        File.WriteAllText(file, Format(PidsMax.Value));
    }

    /// <summary>Removes the cgroup if it is empty.</summary>
    public void Remove()
    {
        foreach (var directory in Directories) _ = FileSyscalls.Remove(
            -1, FileSyscalls.NameOf(directory), isDirectory: true);
    }

    /// <summary>Removes the parent of all containers' cgroups, unless another agent still has some in it.</summary>
    public static void RemoveParent()
    {
        new ControlGroup("").Remove();
        new ControlGroup("", isRevocable: true).Remove();
    }

    // cgroup v1's "tasks" moves the calling thread without the global lock of "cgroup.procs", which takes milliseconds.
    private static string JoinFile(bool isV2) => isV2 ? "cgroup.procs" : "tasks";

    // systemd owns the root's file, and enables the controllers itself for a unit with Delegate=yes.
    private static void Enable(string directory, string[] controllers)
    {
        var file = Path.Combine(directory, "cgroup.subtree_control");
        var missing = string.Join(' ', controllers.Except(ReadFields(file)).Select(name => $"+{name}"));
        if (missing.Length > 0) File.WriteAllText(file, missing);
    }

    /// <returns>Empty if the file or its cgroup does not exist.</returns>
    private static string[] ReadFields(string file)
    {
        try
        {
            return File.Exists(file)
                ? File.ReadAllText(file).Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries) : [];
        }
        catch (IOException)
        {
            return [];
        }
    }

    private static string Format(long number) => number.ToString(CultureInfo.InvariantCulture);

    // A process in another PID namespace is listed as 0, which kill(2) treats as the caller's process group.
    private List<int> ReadPids() =>
    [
        .. Directories.Take(1).SelectMany(directory => ReadFields(Path.Combine(directory, "cgroup.procs")))
            .Select(pid => int.Parse(pid, CultureInfo.InvariantCulture)).Where(pid => pid > 0),
    ];

    // Set on the parent, so that all borrowers together have the minimum weight, and share it by their requests.
    private void SetIdleClass(string[] available)
    {
        if (((string[])["cpu", "memory"]).Except(available).FirstOrDefault() is { } missing)
        {
            throw new IOException($"the cgroup controller {missing} is not enabled; enable it at boot");
        }

        var file = Path.Combine(_root, _isV2 ? "" : "cpu", _parent, "cpu.idle");
        if (!File.Exists(file)) throw new IOException("the kernel lacks cpu.idle; upgrade to Linux 5.15 or later");
        File.WriteAllText(file, "1");
    }

    private void SetCpu(CgroupLimits limits)
    {
        Write("cpu", _isV2 ? "cpu.weight" : "cpu.shares", Format(_isV2 ? limits.CpuWeight : limits.CpuShares));
        if (limits.CpuQuotaMicroseconds == 0) return;
        var quota = Format(limits.CpuQuotaMicroseconds);
        var period = Format(CgroupLimits.PeriodMicroseconds);
        if (_isV2) Write("cpu", "cpu.max", $"{quota} {period}");
        else
        {
            Write("cpu", "cpu.cfs_period_us", period);
            Write("cpu", "cpu.cfs_quota_us", quota);
        }
    }

    // Kernels without swap accounting lack the swap files.
    private void SetMemory(long bytes)
    {
        if (_isV2)
        {
            Write("memory", "memory.max", Format(bytes));
            WriteIfPresent("memory", "memory.swap.max", "0");
            return;
        }

        // memsw limits memory plus swap and must never be below the memory limit, so lift it first.
        WriteIfPresent("memory", "memory.memsw.limit_in_bytes", "-1");
        Write("memory", "memory.limit_in_bytes", Format(bytes));
        WriteIfPresent("memory", "memory.memsw.limit_in_bytes", Format(bytes));
    }

    // A cgroup has no more protection than its parent. cgroup v1 lacks the file.
    private void ProtectMemory(long bytes)
    {
        if (bytes == 0) return;
        WriteIfPresent("memory", "../memory.low", Format(bytes));
        WriteIfPresent("memory", "memory.low", Format(bytes));
    }

    private string DirectoryOf(string controller) => Path.Combine(_root, _isV2 ? "" : controller, _parent, _name);

    private void Write(string controller, string file, string value) =>
        File.WriteAllText(Path.Combine(DirectoryOf(controller), file), value);

    private void WriteIfPresent(string controller, string file, string value)
    {
        if (File.Exists(Path.Combine(DirectoryOf(controller), file))) Write(controller, file, value);
    }
}
