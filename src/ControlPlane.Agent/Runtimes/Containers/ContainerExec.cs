using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>
/// Executes a command in a running container, with the container's environment, user and working directory.
/// </summary>
internal static class ContainerExec
{
    /// <summary>Starts the command.</summary>
    /// <param name="mainPid">The PID of the container's main process.</param>
    /// <param name="stem">See <see cref="ContainerRun"/>.</param>
    /// <param name="cgroup">The container's. It need not exist.</param>
    /// <param name="streams">The descriptors for stdin, stdout and stderr.</param>
    /// <param name="hasTerminal">Whether the descriptors are a PTY.</param>
    /// <returns>
    /// The PID of the command's parent, whose death kills the command, and a task with the exit code (128 + signal if
    /// killed). The task fails with <see cref="IOException"/> if the executable is not found.
    /// </returns>
    /// <exception cref="IOException">The container has exited.</exception>
    public static (int Child, Task<int> Ended) Start(int mainPid, string stem, ControlGroup cgroup,
        IReadOnlyList<string> argv, ContainerSecurity security, ReadOnlySpan<int> streams, bool hasTerminal)
    {
        var process = string.Create(CultureInfo.InvariantCulture, $"/proc/{mainPid}");
        var (saved, user, directory) = ExecSettings.Load(stem) ?? new(ReadEnvironment(mainPid),
            ParseUser(File.ReadAllLines($"{process}/status")),
            new FileInfo($"{process}/cwd").LinkTarget is ['/', ..] target ? target : "/");
        var variables = new Dictionary<string, string>(saved);
        if (hasTerminal) variables.TryAdd("TERM", "xterm");
        foreach (var stream in streams)
        {
            // Lets the container's user open /dev/stdout or its terminal by path.
            _ = Native.ChangeOwner(stream, user.User, uint.MaxValue);
        }

        var calls = ContainerSyscalls.Exec(mainPid, cgroup.JoinFiles(File.ReadAllLines($"{process}/cgroup")), argv,
            variables, user, security, directory, hasTerminal);
        var (reader, writer) = DescriptorStream.Pipe();
        using var reportWriter = new SafeFileHandle(writer, true);
        var report = new DescriptorStream(reader);
        try
        {
            using var list = new SafeFileHandle(
                SyscallInterpreter.CreateSealedMemfd("controlplane-exec-list", calls.Build()), true);
            var child = Spawner.Start(SyscallInterpreter.Path, ["controlplane-exec"],
                [.. streams, (int)list.DangerousGetHandle(), writer]);
            return (child, WaitAsync(child, report, calls));
        }
        catch
        {
            report.Dispose();
            throw;
        }
    }

    /// <summary>Returns the environment that a process was started with.</summary>
    /// <exception cref="IOException">The process has exited.</exception>
    public static Dictionary<string, string> ReadEnvironment(int pid) =>
        Encoding.UTF8.GetString(File.ReadAllBytes(string.Create(CultureInfo.InvariantCulture, $"/proc/{pid}/environ")))
            .Split('\0').Select(pair => pair.Split('=', 2)).Where(pair => pair.Length == 2)
            .DistinctBy(pair => pair[0]).ToDictionary(pair => pair[0], pair => pair[1], StringComparer.Ordinal);

    /// <summary>Parses the user and groups of a process.</summary>
    /// <param name="status">The lines of <c>/proc/PID/status</c>.</param>
    internal static ContainerUser ParseUser(IReadOnlyList<string> status)
    {
        uint[] Numbers(string name) =>
            [.. (status.FirstOrDefault(line => line.StartsWith(name, StringComparison.Ordinal)) ?? name)[name.Length..]
                .Split(['\t', ' '], StringSplitOptions.RemoveEmptyEntries)
                .Select(number => uint.Parse(number, CultureInfo.InvariantCulture))];
        return new(Numbers("Uid:")[0], Numbers("Gid:")[0], [.. Numbers("Groups:")], "/");
    }

    private static async Task<int> WaitAsync(int child, DescriptorStream report, SyscallScript calls)
    {
        const int failureSizeBytes = 16;
        var received = new byte[failureSizeBytes + sizeof(long)];
        var length = 0;
        using (report)
        {
            for (int count; (count = await report.ReadAsync(received.AsMemory(length), CancellationToken.None)) > 0;)
            {
                length += count;
            }
        }

        Reap(child);
        if (length >= failureSizeBytes) throw new IOException(calls.Describe(received).Message);
        if (length < sizeof(long)) throw new IOException("the process was killed");
        return ContainerRun.ExitCodeOf(BinaryPrimitives.ReadInt64LittleEndian(received));
    }

    private static unsafe void Reap(int child)
    {
        var status = stackalloc int[32];
        _ = Native.WaitId(Native.WaitByPid, child, status, Native.WaitExited);
    }
}
