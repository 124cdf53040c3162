using System.Globalization;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Usage;

/// <summary>
/// A snapshot of the cumulative resource usage of the host and of each session.
/// </summary>
/// <param name="At">The host's uptime.</param>
/// <param name="Busy">The busy time of all CPUs combined.</param>
/// <param name="Sessions">The usage by session ID. Each container has its own session.</param>
internal sealed record HostSample(
    TimeSpan At, TimeSpan Busy, long MemoryBytes, IReadOnlyDictionary<int, SessionSample> Sessions)
{
    // The unit of CPU times in /proc. USER_HZ is 100 on every platform that .NET supports.
    private const long TicksPerJiffy = TimeSpan.TicksPerSecond / 100;

    /// <summary>Reads <c>/proc</c>, and the cgroups of the running containers that have one.</summary>
    public static HostSample Read(IEnumerable<PodActor> pods, IHostRuntime runtime)
    {
        var sessions = new Dictionary<int, SessionSample>();
        var actors = pods.ToList();

        // Only the sessions of containers are ever looked up.
        foreach (var directory in actors.Count > 0 ? Directory.EnumerateDirectories("/proc") : [])
        {
            if (!char.IsAsciiDigit(directory["/proc/".Length])) continue;
            if (TryReadProcess(directory) is not var (session, used)) continue;
            sessions[session] = sessions.TryGetValue(session, out var others) ? others + used : used;
        }

        foreach (var actor in actors)
        {
            foreach (var (index, attempt) in actor.Running())
            {
                if (runtime.SessionOf(actor.Pod, index, attempt) is not { } id
                    || !sessions.TryGetValue(id, out var used)
                    || runtime.MeterOf(actor.Pod, index, attempt) is not { } meter) continue;
                var memoryBytes = meter.Memory.WorkingSetBytes ?? used.MemoryBytes;
                sessions[id] = used with { CgroupCpu = meter.CpuTime, MemoryBytes = memoryBytes };
            }
        }

        return new(Uptime(), BusyIn(File.ReadLines("/proc/stat").First()), MemoryInUse(), sessions);
    }

    /// <summary>Parses the usage of one process.</summary>
    /// <param name="line">
    /// <c>/proc/PID/stat</c>. Its RSS is not used: it is off by megabytes on hosts with many CPUs, and 0 for a new
    /// process.
    /// </param>
    /// <param name="memory"><c>/proc/PID/statm</c>, which is exact.</param>
    /// <param name="pageBytes">The page size.</param>
    internal static (int Session, SessionSample Used) Parse(string line, string memory, int pageBytes)
    {
        // The comm field is in parentheses and may contain anything, including parentheses and spaces.
        var fields = line[(line.LastIndexOf(')') + 2)..].Split(' ');
        long Number(int field) => long.Parse(fields[field - 3], CultureInfo.InvariantCulture);
        const int session = 6, userTime = 14, startTime = 22;
        // utime + stime + cutime + cstime, which includes children that have exited.
        var jiffies = Number(userTime) + Number(userTime + 1) + Number(userTime + 2) + Number(userTime + 3);
        var residentPages = long.Parse(memory.Split(' ')[1], CultureInfo.InvariantCulture);
        return ((int)Number(session), new(
            new TimeSpan(jiffies * TicksPerJiffy), residentPages * pageBytes,
                new TimeSpan(Number(startTime) * TicksPerJiffy)));
    }

    /// <summary>Parses the busy time from the first line of <c>/proc/stat</c>.</summary>
    internal static TimeSpan BusyIn(string line)
    {
        // The fields are user, nice, system, idle, iowait, irq and softirq. Guest time is included in user and nice.
        var jiffies = line.Split(' ', StringSplitOptions.RemoveEmptyEntries).Skip(1)
            .Select(field => long.Parse(field, CultureInfo.InvariantCulture)).ToArray();
        return new((jiffies[0] + jiffies[1] + jiffies[2] + jiffies[5] + jiffies[6]) * TicksPerJiffy);
    }

    private static (int Session, SessionSample Used)? TryReadProcess(string directory)
    {
        try
        {
            return Parse(
                File.ReadAllText(directory + "/stat"), File.ReadAllText(
                    directory + "/statm"), Environment.SystemPageSize);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // The process has exited.
            return null;
        }
    }

    private static TimeSpan Uptime() => Saturating.Seconds(double.Parse(
        File.ReadAllText("/proc/uptime").Split(' ')[0], CultureInfo.InvariantCulture));

    private static long MemoryInUse() => CgroupMemory.Root is { LimitBytes: not null, UnreclaimableBytes: { } bytes }
        ? bytes : (HostInspector.MemoryKibibytes() - HostInspector.MemoryAvailableKibibytes()) * 1024;
}

/// <param name="Cpu">The CPU time of all processes in the session.</param>
/// <param name="MemoryBytes">The working set of its cgroup. Without one, shared pages count for each process.</param>
/// <param name="Started">The start time of its oldest live process, relative to boot.</param>
internal readonly record struct SessionSample(TimeSpan Cpu, long MemoryBytes, TimeSpan Started)
{
    /// <summary>The CPU time of its cgroup, which includes the processes that have left the session.</summary>
    public TimeSpan? CgroupCpu { get; init; }

    public TimeSpan TotalCpu => CgroupCpu ?? Cpu;

    /// <summary>Can be negative without a cgroup: a process's time is lost unless the session reaps it.</summary>
    public TimeSpan CpuSince(SessionSample earlier) => CgroupCpu - earlier.CgroupCpu ?? Cpu - earlier.Cpu;

    public static SessionSample operator +(SessionSample left, SessionSample right) => new(
        left.Cpu + right.Cpu, left.MemoryBytes + right.MemoryBytes,
        left.Started < right.Started ? left.Started : right.Started);
}
