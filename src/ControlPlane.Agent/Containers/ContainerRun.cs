using System.Buffers.Binary;
using System.Globalization;
using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Containers;

/// <summary>Starts a container and reads what its keeper noted. The keeper is the parent of the container's program: it
/// copies the output to the log and notes the exit code, and so both are whole after the agent itself was killed.
/// <code>
/// &lt;attempt&gt;.run   the program's pid, then its status when it has ended: eight bytes each
/// &lt;attempt&gt;.log   the program's output
/// &lt;attempt&gt;.exec  see ExecSettings
/// &lt;attempt&gt;.root/ what the container writes: removed at its end
/// </code></summary>
internal static unsafe class ContainerRun
{
    private const string KeeperName = "controlplane-container";

    /// <summary>Completes when the program runs.</summary>
    /// <param name="stem">The path of the attempt's files without extension. It stands in the keeper's command line, so
    /// that an agent that comes back knows it.</param>
    /// <returns>The keeper's pid: a child of this process, in a session of its own.</returns>
    /// <exception cref="ContainerStartException">The kernel refused a step, or the program is not there.</exception>
    /// <exception cref="IOException">Nothing was started.</exception>
    public static int Start(ContainerStart start, string stem)
    {
        foreach (var folder in ContainerStart.WritableFolders)
        {
            Directory.CreateDirectory(Path.Combine(start.Writable, folder));
        }

        new ExecSettings(start.Variables, start.User, start.WorkingDirectory).Save(stem);
        var calls = ContainerCalls.Start(start);
        var opened = new List<int>();
        int Opened(int descriptor, string what)
        {
            if (descriptor < 0) throw new IOException($"{what}: {FileCalls.ErrorText(descriptor)}");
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
            var (person, program, _) = PseudoTerminal.Open("/");
            return (Opened(person, ""), Opened(program, ""));
        }

        const int append = Native.OpenWriteOnly | Native.OpenAppend | FileCalls.Create, ownerAndGroup = 0x1a0;
        int keeper, reports;
        try
        {
            var list = Opened(StartProgram.MemoryFile("controlplane-start-list", calls.Build()), "");
            var log = Opened(FileCalls.Open(stem + ".log", append, ownerAndGroup), "open the log");
            var note = Opened(FileCalls.Open(NoteOf(stem), append, ownerAndGroup), "open the note of the run");
            var nothing = Opened(FileCalls.Open("/dev/null", 2), "open /dev/null");
            var output = start.HasTerminal ? Terminal() : Pipe();
            var input = start.HasTerminal ? output.Writer : start.Input ?? nothing;
            var report = Pipe();
            keeper = Spawner.Start(StartProgram.Path, [KeeperName, stem],
                [input, log, start.KeptInput ?? nothing, list, report.Writer, note, output.Reader, output.Writer]);
            reports = report.Reader;
            opened.Remove(reports);
        }
        finally
        {
            foreach (var descriptor in opened) _ = Native.Close(descriptor);
        }

        // Ends without a byte when the last copy of the other end is closed: by the keeper, and by the program's start.
        var failure = stackalloc byte[16];
        nint count;
        do count = Native.Read(reports, failure, 16);
        while (count < 0 && Marshal.GetLastPInvokeError() == FileCalls.ErrInterrupted);
        _ = Native.Close(reports);
        if (count == 0) return keeper;
        var status = stackalloc int[32];
        _ = Native.WaitId(Native.WaitByPid, keeper, status, Native.WaitExited);
        throw new ContainerStartException(calls.Describe(new(failure, 16)));
    }

    /// <summary>The file that the keeper writes.</summary>
    public static string NoteOf(string stem) => stem + ".run";

    /// <summary>The pid of a run's program, or null when none was started.</summary>
    public static int? ReadProgram(string stem) => (int?)ReadNumber(stem, 0);

    /// <summary>The exit code of the program (128 + signal for a signal), or null when the keeper noted none.</summary>
    public static int? ReadExitCode(string stem) => ReadNumber(stem, 1) is { } status ? ExitCodeOf(status) : null;

    /// <summary>The exit code in a status of <c>wait4</c>.</summary>
    public static int ExitCodeOf(long status) =>
        (int)((status & 0x7f) is var signal and not 0 ? 128 + signal : status >> 8 & 0xff);

    /// <summary>The pid of the keeper of a live run, or null.</summary>
    public static int? FindKeeper(string stem)
    {
        if (ReadProgram(stem) is not { } program || ReadNumber(stem, 1) is not null) return null;
        try
        {
            // The program's name stands in parentheses and may hold anything; its state and its parent follow.
            var line = File.ReadAllText($"/proc/{program.ToString(CultureInfo.InvariantCulture)}/stat");
            return int.Parse(line[(line.LastIndexOf(')') + 2)..].Split(' ')[1], CultureInfo.InvariantCulture);
        }
        catch (IOException)
        {
            // It has ended.
            return null;
        }
    }

    private static long? ReadNumber(string stem, int index)
    {
        if (!File.Exists(NoteOf(stem))) return null;
        var bytes = File.ReadAllBytes(NoteOf(stem));
        var at = index * sizeof(long);
        return bytes.Length < at + sizeof(long) ? null : BinaryPrimitives.ReadInt64LittleEndian(bytes.AsSpan(at));
    }
}

/// <summary>The kernel refused a step of a container's start; the message names it.</summary>
internal sealed class ContainerStartException(FailedCall failure) : Exception(failure.Text + RemedyFor(failure.Call))
{
    /// <summary>The image does not have the program; else this machine cannot run containers, or not now.</summary>
    public bool IsProgramMissing => failure.Call == SystemCall.Execute;

    private static string RemedyFor(SystemCall call) =>
        call == SystemCall.Clone
            ? " (this agent may not make namespaces: it runs in a container, or without CAP_SYS_ADMIN)"
        : call == SystemCall.Mount
            ? " (images need an agent that may mount, and a --data folder on a disk that can be the upper folder of "
                + "overlayfs, such as ext4 or xfs)"
        : "";
}
