using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;

namespace ControlPlane.Harness;

/// <summary>
/// Runs the real binary as a child process, captures its output and detects its exit. It never outlives the test.
/// </summary>
public sealed partial class BinaryProcess : IAsyncDisposable
{
    private static readonly TimeSpan TerminationGracePeriod = TimeSpan.FromSeconds(15);

    private readonly Process _process;
    private readonly ProcessLog? _log;
    private readonly StringBuilder _output = new();
    private readonly List<(string Text, TaskCompletionSource<string> Line)> _waiters = [];

    private BinaryProcess(Process process, ProcessLog? log)
    {
        _process = process;
        _log = log;
    }

    /// <summary>
    /// The binary that was built with this assembly, unless <c>CONTROLPLANE_TEST_BINARY</c> names another, such as the
    /// published one.
    /// </summary>
    public static string BinaryPath { get; } =
        Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_BINARY") is { Length: > 0 } path
            ? Path.GetFullPath(path)
            : Path.Combine(AppContext.BaseDirectory, "controlplane");

    public int Id => _process.Id;

    public bool HasExited => _process.HasExited;

    public int ExitCode => _process.ExitCode;

    /// <summary>Standard output and error so far, in order of arrival.</summary>
    public string Output
    {
        get
        {
            lock (_output) return _output.ToString();
        }
    }

    public static BinaryProcess Start(string workingDirectory, params IEnumerable<string> arguments) =>
        Start(BinaryPath, workingDirectory, null, arguments);

    public static BinaryProcess Start(string file,
        string workingDirectory, IReadOnlyDictionary<string, string>? environment, IEnumerable<string> arguments)
    {
        var start = How(file, workingDirectory, environment, arguments);
        var process = new Process { StartInfo = start, EnableRaisingEvents = true };
        var started = new BinaryProcess(process, ProcessLog.ForDaemon(start));
        started._process.OutputDataReceived += (_, line) => started.Note(line.Data);
        started._process.ErrorDataReceived += (_, line) => started.Note(line.Data);
        started._process.Exited += (_, _) => started.NoteExit();
        started._process.Start();
        started._process.BeginOutputReadLine();
        started._process.BeginErrorReadLine();
        return started;
    }

    /// <summary>Runs a command until it exits.</summary>
    public static async Task<Finished> RunAsync(
        string file, string workingDirectory, IReadOnlyDictionary<string, string>? environment,
        IEnumerable<string> arguments, string? input = null,
        [CallerFilePath] string callerPath = "", [CallerLineNumber] int callerLine = 0)
    {
        var start = How(file, workingDirectory, environment, arguments);
        var command = $"{Path.GetFileName(file)} {string.Join(' ', start.ArgumentList)}";
        using var wait = new TimedWait(callerPath, callerLine, command);
        using var process = Process.Start(start)!;
        if (input is not null) await process.StandardInput.WriteAsync(input);
        process.StandardInput.Close();
        var output = process.StandardOutput.ReadToEndAsync();
        var error = process.StandardError.ReadToEndAsync();
        var timeout = TestTimeout.Value;
        if (!await ExitsAsync(process, timeout))
        {
            process.Kill(entireProcessTree: true);
            throw new TimeoutException(
                $"{command} did not exit in {timeout.TotalSeconds} s; its output:\n{await output}\n{await error}");
        }

        var finished = new Finished(process.ExitCode, await output, await error);
        ProcessLog.RecordCommand(start, finished);
        return finished;
    }

    /// <summary>Waits for the first line that contains <paramref name="text"/>, including earlier output.</summary>
    /// <exception cref="TimeoutException">
    /// <see cref="TestTimeout"/> passed or the process exited. The message includes all output.
    /// </exception>
    public async Task<string> WaitForLineAsync(
        string text, [CallerFilePath] string callerPath = "", [CallerLineNumber] int callerLine = 0)
    {
        var waiter = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_output)
        {
            foreach (var line in _output.ToString().Split('\n'))
            {
                if (line.Contains(text)) return line;
            }

            _waiters.Add((text, waiter));
        }

        if (_process.HasExited) NoteExit();
        using var wait = new TimedWait(callerPath, callerLine, $"a line with \"{text}\"");
        var timeout = TestTimeout.Value;
        try
        {
            return await waiter.Task.WaitAsync(timeout);
        }
        catch (TimeoutException) when (!waiter.Task.IsFaulted)
        {
            throw new TimeoutException(
                $"no line with \"{text}\" in {timeout.TotalSeconds} s; output so far:\n{Output}");
        }
    }

    /// <summary>Writes a line to standard input.</summary>
    public void WriteLine(string line)
    {
        _process.StandardInput.WriteLine(line);
        _process.StandardInput.Flush();
    }

    /// <summary>Sends <c>SIGKILL</c>, so there is no graceful shutdown.</summary>
    public void KillHard() => Signal(9);

    /// <summary>Kills the process and its descendants, for commands that leave children behind.</summary>
    public void KillTree() => _process.Kill(entireProcessTree: true);

    public void Interrupt() => Signal(2);

    public void Quit() => Signal(3);

    public void Terminate() => Signal(15);

    public void Pause() => Signal(19);

    public void Resume() => Signal(18);

    public async Task<int> WaitForExitAsync(
        [CallerFilePath] string callerPath = "", [CallerLineNumber] int callerLine = 0)
    {
        using var wait = new TimedWait(callerPath, callerLine, "the exit of a process");
        var timeout = TestTimeout.Value;
        if (await ExitsAsync(_process, timeout)) return _process.ExitCode;
        throw new TimeoutException($"the process did not exit in {timeout.TotalSeconds} s; output so far:\n{Output}");
    }

    /// <summary>Resident memory in bytes.</summary>
    public long ResidentBytes() => StatusBytes("VmRSS:");

    /// <summary>Peak resident memory in bytes.</summary>
    public long ResidentBytesMax() => StatusBytes("VmHWM:");

    private long StatusBytes(string label)
    {
        foreach (var line in File.ReadLines($"/proc/{_process.Id}/status"))
        {
            if (line.StartsWith(label))
            {
                return long.Parse(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1]) * 1024;
            }
        }

        return 0;
    }

    /// <summary>CPU time used so far.</summary>
    public TimeSpan ProcessorTime()
    {
        _process.Refresh();
        return _process.TotalProcessorTime;
    }

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited)
        {
            Terminate();
            if (!await ExitsAsync(_process, TerminationGracePeriod)) _process.Kill(entireProcessTree: true);
        }

        _process.Dispose();
    }

    private static async Task<bool> ExitsAsync(Process process, TimeSpan timeout)
    {
        using var limit = new CancellationTokenSource(timeout);
        try
        {
            await process.WaitForExitAsync(limit.Token);
            return true;
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }

    private static ProcessStartInfo How(string file,
        string workingDirectory, IReadOnlyDictionary<string, string>? environment, IEnumerable<string> arguments)
    {
        Directory.CreateDirectory(workingDirectory);
        var start = new ProcessStartInfo(file)
        {
            WorkingDirectory = workingDirectory,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            RedirectStandardInput = true,
        };
        foreach (var argument in arguments) start.ArgumentList.Add(argument);

        // Test pods run as host processes. A test that needs images passes --runtime, which takes precedence.
        start.Environment["CONTROLPLANE_RUNTIME"] = "process";

        // Leave the host's /var/lib/kubelet alone.
        start.Environment["CONTROLPLANE_KUBELET_DIR"] = "kubelet";
        start.Environment["CONTROLPLANE_PRINT_LOGIN"] = "1";
        foreach (var (name, value) in environment ?? new Dictionary<string, string>()) start.Environment[name] = value;
        return start;
    }

    private void Note(string? line)
    {
        if (line is null) return;
        List<TaskCompletionSource<string>> reached;
        lock (_output)
        {
            _output.Append(line).Append('\n');
            _log?.Append(line);
            reached = [.. _waiters.Where(waiter => line.Contains(waiter.Text)).Select(waiter => waiter.Line)];
            _waiters.RemoveAll(waiter => line.Contains(waiter.Text));
        }

        foreach (var waiter in reached) waiter.TrySetResult(line);
    }

    private void NoteExit()
    {
        _process.WaitForExit(); // Drains the output that is still on its way.
        List<TaskCompletionSource<string>> open;
        lock (_output)
        {
            open = [.. _waiters.Select(waiter => waiter.Line)];
            _waiters.Clear();
        }

        foreach (var waiter in open)
        {
            waiter.TrySetException(
                new TimeoutException($"the process exited with {_process.ExitCode}; its output:\n{Output}"));
        }
    }

    private void Signal(int number)
    {
        if (!_process.HasExited) _ = Kill(_process.Id, number);
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int Kill(int process, int signal);
}

/// <summary>The result of a command.</summary>
public sealed record Finished(int ExitCode, string Output, string Error)
{
    public override string ToString() => $"exit code {ExitCode}\n{Output}\n{Error}";
}
