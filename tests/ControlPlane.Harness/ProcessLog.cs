using System.Diagnostics;
using System.Text;

namespace ControlPlane.Harness;

/// <summary>
/// Copies the output of a test's processes to the directory <c>CONTROLPLANE_TEST_LOGS</c>, if that is set.
/// <c>.ci/run-classes</c> keeps the directory of a class that fails.
/// </summary>
internal sealed class ProcessLog
{
    // A test may run thousands of commands, and some print megabytes.
    private const int CommandLengthMax = 4000;

    private static readonly string? DirectoryPath = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_LOGS");
    private static readonly ProcessLog? Commands = DirectoryPath is null ? null : new("commands.log");
    private static int _daemonCount;

    private readonly Lock _lock = new();
    private readonly string _path;

    private ProcessLog(string name) => _path = Path.Combine(DirectoryPath!, name);

    /// <summary>Returns a new log for a long-running process, or null if no logs are kept.</summary>
    public static ProcessLog? ForDaemon(ProcessStartInfo start)
    {
        if (DirectoryPath is null) return null;
        var number = Interlocked.Increment(ref _daemonCount);
        var log = new ProcessLog($"{number:000}-{Path.GetFileName(start.FileName)}.log");
        log.Append(CommandLineOf(start));
        return log;
    }

    /// <summary>Adds a command that has exited to the log that all commands share.</summary>
    public static void RecordCommand(ProcessStartInfo start, Finished finished) => Commands?.Append(
        $"{CommandLineOf(start)}\nexit code {finished.ExitCode}\n{Cut(finished.Output)}{Cut(finished.Error)}");

    public void Append(string text)
    {
        // Unlike File.AppendAllText's default, this encoding accepts a surrogate pair that was cut.
        var bytes = Encoding.UTF8.GetBytes($"{DateTime.UtcNow:HH:mm:ss.fff} {text}\n");
        lock (_lock) File.AppendAllBytes(_path, bytes);
    }

    private static string CommandLineOf(ProcessStartInfo start) =>
        Cut($"$ {start.FileName} {string.Join(' ', start.ArgumentList)}");

    private static string Cut(string text) => text.Length <= CommandLengthMax ? text : $"{text[..CommandLengthMax]}…\n";
}
