using System.Diagnostics;

namespace ControlPlane.Harness;

/// <summary>
/// Measures a wait until it is disposed, and reports a slow one on standard error and in the file
/// <c>CONTROLPLANE_TEST_SLOW_WAITS</c>. A lost wake-up that a resync repairs fails no test, and shows only here.
/// </summary>
/// <param name="subject">What is awaited, such as a command line.</param>
internal sealed class TimedWait(string callerPath, int callerLine, string? subject = null) : IDisposable
{
    private const int SubjectLengthMax = 120;

    private static readonly TimeSpan SlowAbove = TimeSpan.FromSeconds(30);
    private static readonly string? ReportPath = Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_SLOW_WAITS");

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly string? _testName = CurrentTestName?.Invoke();

    /// <summary>Set by each test project, because the caller is often a helper that many tests share.</summary>
    public static Func<string?>? CurrentTestName { get; set; }

    public string Location => $"{Path.GetFileName(callerPath)}:{callerLine}";

    public void Dispose()
    {
        if (!_clock.IsRunning) return;
        _clock.Stop();
        if (Describe(_clock.Elapsed) is not { } line) return;
        Console.Error.WriteLine(line);
        if (!string.IsNullOrEmpty(ReportPath)) Append(ReportPath, line);
    }

    /// <summary>Returns the line to report, or null if the wait was not slow.</summary>
    public string? Describe(TimeSpan elapsed)
    {
        if (elapsed <= SlowAbove) return null;
        var line = $"slow wait: {(int)elapsed.TotalSeconds} s at {Location}";
        if (_testName is not null) line += $" in {_testName}";
        if (subject is not null) line += $": {subject[..Math.Min(subject.Length, SubjectLengthMax)]}";
        return line.ReplaceLineEndings(" ");
    }

    // Test processes share the file. .NET does not open with O_APPEND, so its writes could overwrite each other.
    public static void Append(string path, string line)
    {
        using var shell = Process.Start("/bin/sh", ["-c", """printf '%s\n' "$1" >>"$0" """, path, line]);
        shell.WaitForExit();
    }
}
