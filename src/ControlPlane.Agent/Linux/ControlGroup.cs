using System.Globalization;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Linux;

/// <summary>Limits what the processes of one container use. Both versions of the kernel's control groups are known; a
/// machine has one of them for memory and processors.</summary>
internal sealed class ControlGroup
{
    /// <summary>The folder in which kernels offer control groups.</summary>
    public const string Machine = "/sys/fs/cgroup";

    private const string Family = "controlplane";

    // Kubernetes' own: a container that reaches its limit of processor time pauses for the rest of this time.
    public const long PeriodMicroseconds = 100_000;

    // The kernel takes no less.
    private const long QuotaMinMicroseconds = 1_000;

    private readonly string _root;
    private readonly string _name;
    private readonly bool _isUnified;

    /// <param name="name">Of this run, unique on the machine.</param>
    /// <param name="root"><see cref="Machine"/>, or another folder in a test.</param>
    public ControlGroup(string name, string root = Machine)
    {
        (_root, _name) = (root, name);
        _isUnified = File.Exists(Path.Combine(root, "cgroup.controllers"));
    }

    /// <summary>The processor time that a limit of CPU allows in each period.</summary>
    public static long QuotaMicroseconds(Quantity processors)
    {
        // More than the machine has is no limit, and the kernel refuses very large numbers.
        var wanted = Math.Min(processors.MilliValue, Environment.ProcessorCount * 1000L);
        return Math.Max(QuotaMinMicroseconds, wanted * PeriodMicroseconds / 1000);
    }

    /// <summary>Makes the group.</summary>
    /// <param name="limits">By resource name; <c>cpu</c>, <c>memory</c> or <c>pids</c>.</param>
    /// <returns>The files by which a process joins: it writes 0 to each.</returns>
    /// <exception cref="IOException">The kernel does not offer it, or refuses.</exception>
    /// <exception cref="UnauthorizedAccessException">This process may not.</exception>
    public IReadOnlyList<string> Make(IReadOnlyDictionary<string, Quantity> limits)
    {
        var folders = FoldersOf(limits.Keys).ToList();
        foreach (var folder in folders) Directory.CreateDirectory(folder);
        if (_isUnified)
        {
            // Each group hands the control on to those in it.
            var handedOn = string.Join(' ', limits.Keys.Select(name => $"+{name}"));
            File.WriteAllText(Path.Combine(_root, "cgroup.subtree_control"), handedOn);
            File.WriteAllText(Path.Combine(_root, Family, "cgroup.subtree_control"), handedOn);
        }

        if (limits.TryGetValue("memory", out var memory))
        {
            var bytes = memory.Value.ToString(CultureInfo.InvariantCulture);
            Write("memory", _isUnified ? "memory.max" : "memory.limit_in_bytes", bytes);

            // Kernels without swap do not have these. In the first version the limit is that of both together.
            if (_isUnified) TryWrite("memory", "memory.swap.max", "0");
            else TryWrite("memory", "memory.memsw.limit_in_bytes", bytes);
        }

        if (limits.TryGetValue("cpu", out var processors))
        {
            var quota = QuotaMicroseconds(processors);
            if (_isUnified)
            {
                Write("cpu", "cpu.max", string.Create(CultureInfo.InvariantCulture, $"{quota} {PeriodMicroseconds}"));
            }
            else
            {
                Write("cpu", "cpu.cfs_period_us", PeriodMicroseconds.ToString(CultureInfo.InvariantCulture));
                Write("cpu", "cpu.cfs_quota_us", quota.ToString(CultureInfo.InvariantCulture));
            }
        }

        if (limits.TryGetValue("pids", out var count)) Write("pids", "pids.max", $"{count.Value}");
        return [.. folders.Select(folder => Path.Combine(folder, "cgroup.procs"))];
    }

    /// <summary>Keeps the group to a quarter of the processes and threads that the machine can have, so that a program
    /// that forks without end leaves room for the others.</summary>
    /// <returns>As <see cref="Make"/>. Empty where the machine does not allow it: no pod has asked for it.</returns>
    public IReadOnlyList<string> LimitProcesses()
    {
        if (!_isUnified && !File.Exists(Path.Combine(_root, "pids", "cgroup.procs"))) return [];
        try
        {
            var most = ((string[])["pid_max", "threads-max"])
                .Min(name => long.Parse(File.ReadAllText($"/proc/sys/kernel/{name}"), CultureInfo.InvariantCulture));
            return Make(new Dictionary<string, Quantity> { ["pids"] = Quantity.Parse($"{most / 4}") });
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    /// <summary>The files by which a process joins the limits of another, see <see cref="Make"/>.</summary>
    /// <param name="groups">The lines of the other's <c>/proc/PID/cgroup</c>, such as
    /// <c>4:memory:/controlplane/x</c>.</param>
    public static IReadOnlyList<string> JoinFilesOf(IEnumerable<string> groups) =>
        [.. groups.Select(line => line.Split(':', 3))
            .Where(parts => parts.Length == 3 && parts[2].StartsWith($"/{Family}/", StringComparison.Ordinal))
            .Select(parts => parts[1].Split(',')[0] is { Length: > 0 } resource ? $"{Machine}/{resource}{parts[2]}"
                : Machine + parts[2])
            .Select(folder => Path.Combine(folder, "cgroup.procs")).Where(File.Exists)];

    /// <summary>Whether the kernel killed a process because the group had reached its limit of memory.</summary>
    public bool RanOutOfMemory()
    {
        var file = Path.Combine(FolderOf("memory"), _isUnified ? "memory.events" : "memory.oom_control");
        return File.Exists(file) && File.ReadLines(file).Any(
            line => line.Split(' ') is ["oom_kill", var count] && count != "0");
    }

    /// <summary>Removes the group. Its processes have ended.</summary>
    public void Remove()
    {
        foreach (var folder in FoldersOf(["memory", "cpu", "pids"]).Where(Directory.Exists))
        {
            try
            {
                // The files in it are the kernel's, and go with it.
                Directory.Delete(folder);
            }
            catch (IOException)
            {
                // A process is still ending; the folder is empty and costs nothing.
                continue;
            }
        }
    }

    private IEnumerable<string> FoldersOf(IEnumerable<string> resources) => resources.Select(FolderOf).Distinct();

    private string FolderOf(string resource) =>
        _isUnified ? Path.Combine(_root, Family, _name) : Path.Combine(_root, resource, Family, _name);

    private void Write(string resource, string file, string value) =>
        File.WriteAllText(Path.Combine(FolderOf(resource), file), value);

    private void TryWrite(string resource, string file, string value)
    {
        if (File.Exists(Path.Combine(FolderOf(resource), file))) Write(resource, file, value);
    }
}
