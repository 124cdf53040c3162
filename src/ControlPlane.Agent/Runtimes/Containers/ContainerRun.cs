using System.Buffers.Binary;
using System.Globalization;
using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>
/// Starts a container and reads the files that its shim writes. The shim is the parent of the container's main process.
/// It copies the output to the log and records the exit code, so neither is lost if the agent is killed.
/// <code>
/// &lt;attempt&gt;.run   the process's PID, then its wait status after it exits: eight bytes each
/// &lt;attempt&gt;.log   the container's output, which .chunks indexes (see ChunkIndex)
/// &lt;attempt&gt;.exec  see ExecSettings
/// &lt;attempt&gt;.root/ the writable layer, removed when the container exits
/// </code>
/// </summary>
internal static unsafe class ContainerRun
{
    private const string ShimName = "controlplane-container";

    /// <summary>Starts the container and returns once its command has been executed.</summary>
    /// <param name="stem">
    /// The path of the attempt's files, without extension. It appears in the shim's command line, so that a restarted
    /// agent can identify the shim.
    /// </param>
    /// <returns>The PID of the shim, a child of this process in its own session.</returns>
    /// <exception cref="ContainerStartException">A system call failed, or the executable was not found.</exception>
    /// <exception cref="IOException">No process was started.</exception>
    public static int Start(ContainerStartInfo start, string stem)
    {
        foreach (var directory in ContainerStartInfo.WritableDirectories)
        {
            Directory.CreateDirectory(Path.Combine(start.Writable, directory));
        }

        new ExecSettings(start.Variables, start.User, start.WorkingDirectory).Save(stem);
        var calls = ContainerSyscalls.Start(start);
        var opened = new List<int>();
        int Opened(int descriptor, string what)
        {
            if (descriptor < 0) throw new IOException($"{what}: {FileSyscalls.ErrorMessage(descriptor)}");
            opened.Add(descriptor);
            return descriptor;
        }

        (int Reader, int Writer) Pipe()
        {
            var ends = stackalloc int[2];
            if (Native.Pipe(ends, Native.OpenCloseOnExec) != 0)
            {
                throw new IOException($"create a pipe: {Marshal.GetLastPInvokeErrorMessage()}");
            }

            return (Opened(ends[0], ""), Opened(ends[1], ""));
        }

        (int Reader, int Writer) Terminal()
        {
            var (master, program, _) = PseudoTerminal.Open("/");
            return (Opened(master, ""), Opened(program, ""));
        }

        int shimPid, reports;
        try
        {
            var script = Opened(SyscallInterpreter.CreateSealedMemfd("controlplane-start-list", calls.Build()), "");
            using var log = LogPump.OpenForAppend(stem + ".log");
            using var chunks = LogPump.OpenForAppend(ChunkIndex.PathOf(stem));
            using var statusFile = LogPump.OpenForAppend(StatusFileOf(stem));
            var devNull = Opened(FileSyscalls.Open("/dev/null", 2), "open /dev/null");
            var output = start.HasTerminal ? Terminal() : Pipe();
            var errors = start.HasTerminal ? output : Pipe();
            var input = start.HasTerminal ? output.Writer : start.Input ?? devNull;
            var report = Pipe();
            shimPid = Spawner.Start(SyscallInterpreter.Path, [ShimName, stem],
                [input, (int)log.DangerousGetHandle(), start.ShimInput ?? devNull, script, report.Writer,
                    (int)statusFile.DangerousGetHandle(), output.Reader, output.Writer, errors.Reader, errors.Writer,
                    (int)chunks.DangerousGetHandle()]);
            reports = report.Reader;
            opened.Remove(reports);
        }
        finally
        {
            foreach (var descriptor in opened) _ = Native.Close(descriptor);
        }

        // EOF without data means success: the shim has closed its copy of the write end, and execve has closed the
        // container's.
        var failure = stackalloc byte[16];
        nint count;
        do count = Native.Read(reports, failure, 16);
        while (count < 0 && Marshal.GetLastPInvokeError() == FileSyscalls.ErrInterrupted);
        _ = Native.Close(reports);
        if (count == 0) return shimPid;
        var status = stackalloc int[32];
        _ = Native.WaitId(Native.WaitByPid, shimPid, status, Native.WaitExited);
        throw new ContainerStartException(calls.Describe(new(failure, 16)));
    }

    /// <summary>Returns the path of the status file that the shim writes.</summary>
    public static string StatusFileOf(string stem) => stem + ".run";

    /// <summary>Returns the PID of a run's main process, or null if none was started.</summary>
    public static int? ReadPid(string stem) => (int?)ReadNumber(stem, 0);

    /// <summary>Returns the exit code (128 + signal if killed), or null if the shim recorded none.</summary>
    public static int? ReadExitCode(string stem) => ReadNumber(stem, 1) is { } status ? ExitCodeOf(status) : null;

    /// <summary>Converts a <c>wait4</c> status to an exit code.</summary>
    public static int ExitCodeOf(long status) =>
        (int)((status & 0x7f) is var signal and not 0 ? 128 + signal : status >> 8 & 0xff);

    /// <summary>Returns the PID of the shim of a live run, or null.</summary>
    public static int? FindShim(string stem)
    {
        if (ReadPid(stem) is not { } program || ReadNumber(stem, 1) is not null) return null;
        try
        {
            // The comm field is in parentheses and may contain any character. The state and the parent PID follow it.
            var line = File.ReadAllText($"/proc/{program.ToString(CultureInfo.InvariantCulture)}/stat");
            return int.Parse(line[(line.LastIndexOf(')') + 2)..].Split(' ')[1], CultureInfo.InvariantCulture);
        }
        catch (IOException)
        {
            // The process has exited.
            return null;
        }
    }

    private static long? ReadNumber(string stem, int index)
    {
        if (!File.Exists(StatusFileOf(stem))) return null;
        var bytes = File.ReadAllBytes(StatusFileOf(stem));
        var at = index * sizeof(long);
        return bytes.Length < at + sizeof(long) ? null : BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(at));
    }
}

/// <summary>A system call failed while a container was starting. The message names the step.</summary>
internal sealed class ContainerStartException(FailedSyscall failure)
    : Exception(failure.Message + RemedyFor(failure.Call))
{
    /// <summary>
    /// True if the executable is missing from the image. Otherwise the host cannot run the container at present. A file
    /// that the agent has just written can still be open in one of its children, and so be busy.
    /// </summary>
    public bool IsExecutableMissing => failure.Call == SystemCall.Execve && failure.Errno != FileSyscalls.ErrTextBusy;

    private static string RemedyFor(SystemCall call)
    {
        if (call == SystemCall.Clone)
        {
            return " (the agent cannot create namespaces: it runs in a container or lacks CAP_SYS_ADMIN)";
        }

        if (call == SystemCall.Mount)
        {
            return " (containers require permission to mount, and a --data directory on a file system that supports an "
                + "overlayfs upper directory, such as ext4 or xfs)";
        }

        return "";
    }
}
