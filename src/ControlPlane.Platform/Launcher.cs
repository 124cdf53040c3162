using System.ComponentModel;
using System.Diagnostics;

namespace ControlPlane.Platform;

/// <summary>Starts every program other than a pod's, and searches only the absolute entries of <c>PATH</c>.</summary>
/// <remarks>
/// <see cref="Process"/> prefers a file in the working directory, which may be a stranger's repository. A relative or
/// empty entry of <c>PATH</c> leads there too, so the child does not inherit those either.
/// </remarks>
internal static class Launcher
{
    // ENOENT, and ERROR_FILE_NOT_FOUND on Windows.
    private const int NotFound = 2;

    private const UnixFileMode Executable =
        UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <summary>The absolute entries of <c>PATH</c>, or the default of execvp(3) if it is unset.</summary>
    public static IEnumerable<string> SearchPath =>
        AbsoluteEntriesOf(Environment.GetEnvironmentVariable("PATH") ?? "/usr/bin:/bin");

    /// <summary>Returns a program's absolute path, or null if it is not installed.</summary>
    /// <param name="program">A name or an absolute path. A relative path is never found.</param>
    /// <param name="directories">Absolute paths to search instead of <see cref="SearchPath"/>.</param>
    /// <param name="allowsBatchFiles">On Windows. Their arguments must be trusted, as cmd.exe interprets them.</param>
    public static string? Find(string program, IEnumerable<string>? directories = null, bool allowsBatchFiles = false)
    {
        if (Path.IsPathFullyQualified(program)) return FileNamesOf(program, allowsBatchFiles).Find(File.Exists);
        if (Path.GetFileName(program) != program) return null;
        return (directories ?? SearchPath)
            .SelectMany(directory => FileNamesOf(Path.Join(directory, program), allowsBatchFiles))
            .FirstOrDefault(IsExecutable);
    }

    /// <summary>Starts a program. The caller disposes the process.</summary>
    /// <param name="start">Receives the program's absolute path, and the environment that the child gets.</param>
    /// <exception cref="Win32Exception">It is not installed, or cannot be executed.</exception>
    public static Process Start(ProcessStartInfo start)
    {
        start.FileName = Find(start.FileName) ?? throw new Win32Exception(NotFound, $"{start.FileName} was not found");
        if (start.Environment.TryGetValue("PATH", out var inherited))
        {
            // To a shell, an empty PATH is the working directory, and an unset one is its default.
            var path = string.Join(Path.PathSeparator, AbsoluteEntriesOf(inherited ?? ""));
            if (path.Length == 0) start.Environment.Remove("PATH");
            else start.Environment["PATH"] = path;
        }

        if (OperatingSystem.IsWindows()) start.Environment["NoDefaultCurrentDirectoryInExePath"] = "1";
        return Process.Start(start)!;
    }

    /// <summary>Runs a program to completion, and captures what it prints.</summary>
    /// <exception cref="Win32Exception">It is not installed, or cannot be executed.</exception>
    public static ProgramResult Run(ProcessStartInfo start)
    {
        using var process = StartCaptured(start);
        var (output, error) = process.ReadAllText();
        process.WaitForExit();
        return new(process.ExitCode, output, error);
    }

    /// <inheritdoc cref="Run"/>
    /// <param name="cancellationToken">Kills the program and its descendants.</param>
    public static async Task<ProgramResult> RunAsync(ProcessStartInfo start, CancellationToken cancellationToken)
    {
        using var process = StartCaptured(start);
        try
        {
            var (output, error) = await process.ReadAllTextAsync(cancellationToken);
            await process.WaitForExitAsync(cancellationToken);

            // Ctrl+C also reaches the child, whose failure is then not the cause.
            cancellationToken.ThrowIfCancellationRequested();
            return new(process.ExitCode, output, error);
        }
        catch (OperationCanceledException)
        {
            process.Kill(entireProcessTree: true);
            throw;
        }
    }

    /// <summary>Opens a link in the user's browser, and does not wait for it.</summary>
    /// <exception cref="UserException">The link is not an HTTP URL, or there is no browser.</exception>
    public static void OpenInBrowser(Uri link)
    {
        // With another scheme, the desktop would start a program of the link's choice.
        if (link.Scheme is not ("http" or "https")) throw new UserException("the link is not an HTTP URL");
        try
        {
            using var browser = OperatingSystem.IsWindows()
                ? Process.Start(new ProcessStartInfo(link.AbsoluteUri) { UseShellExecute = true })
                : Start(new ProcessStartInfo(OperatingSystem.IsMacOS() ? "open" : "xdg-open", [link.AbsoluteUri]));
        }
        catch (Win32Exception missing)
        {
            throw new UserException($"cannot open a browser ({missing.Message}); open the link manually");
        }
    }

    private static Process StartCaptured(ProcessStartInfo start)
    {
        start.RedirectStandardOutput = true;
        start.RedirectStandardError = true;
        return Start(start);
    }

    // Windows allows quotes around an entry.
    private static IEnumerable<string> AbsoluteEntriesOf(string path) => path.Split(Path.PathSeparator)
        .Select(entry => OperatingSystem.IsWindows() ? entry.Trim('"') : entry).Where(Path.IsPathFullyQualified);

    private static List<string> FileNamesOf(string path, bool allowsBatchFiles)
    {
        if (!OperatingSystem.IsWindows()) return [path];
        List<string> names = allowsBatchFiles ? [$"{path}.exe", $"{path}.cmd", $"{path}.bat"] : [$"{path}.exe"];

        // A file without an extension is a script for another system's shell.
        if (Path.HasExtension(path)) names.Insert(0, path);
        return names;
    }

    private static bool IsExecutable(string path)
    {
        try
        {
            return File.Exists(path) && (OperatingSystem.IsWindows() || (File.GetUnixFileMode(path) & Executable) != 0);
        }
        catch (Exception brokenLink) when (brokenLink is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}

/// <summary>The exit code, standard output and standard error of a program.</summary>
internal sealed record ProgramResult(int ExitCode, string Output, string Error);
