using System.Buffers;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Client.Yaml;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Cli.Runtime;

/// <summary>
/// A command's I/O: results go to <see cref="Out"/> and everything else to <see cref="Error"/>. Both escape what they
/// print. Color is used only on a TTY.
/// </summary>
internal sealed class Terminal(TextWriter @out,
    TextWriter error, TextReader @in, bool hasColor = false, bool isErrorInteractive = false, int width = 120)
{
    public TerminalWriter Out { get; } = new(@out);

    public TerminalWriter Error { get; } = new(error);

    public TextReader In => @in;

    /// <summary>Whether <see cref="Out"/> is a terminal with color enabled.</summary>
    public bool HasColor => hasColor;

    /// <summary>Whether <see cref="Error"/> is a terminal, on which progress lines can be overwritten.</summary>
    public bool IsErrorInteractive => isErrorInteractive;

    /// <summary>The terminal's width in columns, or a default.</summary>
    public int Width => width;

    /// <summary>Whether <see cref="Out"/> is a file or a pipe.</summary>
    public bool IsOutRedirected { get; init; }

    /// <summary>Whether a user typed the command, reads <see cref="Error"/> and can type an answer.</summary>
    public bool CanPrompt { get; init; }

    /// <summary>Opens the bytes behind <see cref="Out"/>. Null if it takes only text.</summary>
    public Func<Stream>? OpenOutStream { private get; init; }

    /// <summary>Whether <see cref="Out"/> is this process's descriptor 1.</summary>
    private bool IsOutOfProcess { get; init; }

    /// <summary>Whether the command runs on Linux. Elsewhere, only the client commands work.</summary>
    public bool IsLinux { get; init; } = OperatingSystem.IsLinux();

    /// <summary>For the steps of a command whose standard output is a document.</summary>
    public Terminal OnlyToError() => new(Error.Unescaped, Error.Unescaped, In, false, IsErrorInteractive, Width);

    /// <summary>Returns the terminal of this process. Honors <c>NO_COLOR</c> and <c>TERM=dumb</c>.</summary>
    public static Terminal OfProcess()
    {
        var isPlain = !string.IsNullOrEmpty(Environment.GetEnvironmentVariable("NO_COLOR"))
            || Environment.GetEnvironmentVariable("TERM") == "dumb";

        // Windows would encode redirected output in the console's code page, and its old console has no colors.
        var isWindows = OperatingSystem.IsWindows();
        isPlain |= isWindows && Environment.GetEnvironmentVariable("WT_SESSION") is null;
        return new(
            isWindows && Console.IsOutputRedirected
                ? TextWriter.Synchronized(new StreamWriter(Console.OpenStandardOutput()) { AutoFlush = true })
                : Console.Out,
            Console.Error,
            new StreamReader(Console.OpenStandardInput()),
            !Console.IsOutputRedirected && !isPlain,
            !Console.IsErrorRedirected && !isPlain,
            Console.IsOutputRedirected ? 120 : Math.Max(40, Console.WindowWidth))
        {
            IsOutRedirected = Console.IsOutputRedirected,
            IsOutOfProcess = true,
            CanPrompt = !Console.IsInputRedirected && !Console.IsErrorRedirected && ForegroundJob.IsTyped(),
            // A Windows console would read UTF-8 in its own code page.
            OpenOutStream = isWindows && !Console.IsOutputRedirected ? null : Console.OpenStandardOutput,
        };
    }

    /// <summary>Returns a terminal without input that prints everything to <see cref="Error"/>.</summary>
    public Terminal OnlyErrors() => new(Error.Unescaped, Error.Unescaped, TextReader.Null, false, isErrorInteractive);

    /// <summary>Colors the text if color is enabled.</summary>
    public PrintableText Colorize(string text, Color color)
    {
        if (!hasColor) return $"{text}";
        return $"\e[{(int)color}m{text}\e[0m";
    }

    /// <summary>Prints a credential. If that goes to a file, only the file's owner can read it afterward.</summary>
    public void WriteSecret(IEnumerable<string> lines)
    {
        Out.WriteLines(lines);
        Out.Flush();
        if (!IsOutOfProcess || !IsOutRedirected || OperatingSystem.IsWindows()) return;
        using var output = new SafeFileHandle(1, ownsHandle: false);
        try
        {
            // A device, such as /dev/null, has no length even now, and must keep its mode.
            if (RandomAccess.GetLength(output) > 0) File.SetUnixFileMode(output, AtomicFile.OwnerOnly);
        }
        catch (NotSupportedException)
        {
            // It is a pipe or a socket.
        }
        catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
        {
            Error.WriteLine($"warning: other users may be able to read the output file: {rejected.Message}");
        }
    }

    /// <summary>Prints documents without loss, separated by <c>---</c>. YAML has its own escapes.</summary>
    public void WriteYaml(IEnumerable<JsonNode?> documents, bool sortKeys = false) => Out.Unescaped.Write(
        string.Join("---\n", documents.Select(document => YamlDocuments.Write(document, sortKeys))));

    /// <summary>Prints lines of a log unchanged. The console's writer takes a system call per 256 bytes.</summary>
    public void WriteLog(string lines)
    {
        if (OpenOutStream is null)
        {
            Out.Unescaped.Write(lines);
            return;
        }

        using var output = OpenOutStream();
        var bytes = ArrayPool<byte>.Shared.Rent(Encoding.UTF8.GetMaxByteCount(lines.Length));
        var count = Encoding.UTF8.GetBytes(lines, bytes);

        // A synchronized writer locks itself, so no other line gets in between.
        lock (Out.Unescaped) output.Write(bytes, 0, count);
        ArrayPool<byte>.Shared.Return(bytes);
    }

    /// <summary>Copies a container's log to standard output unchanged, as it arrives.</summary>
    public async Task CopyLogAsync(Stream log, CancellationToken cancellationToken)
    {
        if (OpenOutStream is not null)
        {
            await using var output = OpenOutStream();
            await log.CopyToAsync(output, cancellationToken);
            return;
        }

        using var reader = new StreamReader(log);
        var buffer = new char[8192];
        while (await reader.ReadAsync(buffer, cancellationToken) is > 0 and var count)
        {
            Out.Unescaped.Write(buffer, 0, count);
            Out.Flush();
        }
    }
}

/// <summary>Semantic colors. The text always conveys the same meaning without them.</summary>
internal enum Color
{
    /// <summary>Failure.</summary>
    Red = 31,

    /// <summary>Success.</summary>
    Green = 32,

    /// <summary>A warning.</summary>
    Yellow = 33,

    /// <summary>Secondary information.</summary>
    Gray = 90,

    /// <summary>An object name.</summary>
    Cyan = 36,
}
