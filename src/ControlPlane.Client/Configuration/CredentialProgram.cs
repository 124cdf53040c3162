using System.ComponentModel;
using System.Diagnostics;
using System.Text;

namespace ControlPlane.Client.Configuration;

/// <summary>
/// A program on the user's host that prints a credential: kubectl's exec plug-in, or Docker's credential helper. Its
/// standard error is the user's, because it may show a login URL.
/// </summary>
/// <param name="Command">An absolute path, or a name to look up in <c>PATH</c>.</param>
internal sealed record CredentialProgram(string Command, IReadOnlyList<string> Arguments)
{
    private const int OutputBytesMax = 1 << 20;

    /// <summary>Added to this process's environment.</summary>
    public IReadOnlyList<(string Name, string Value)> Variables { get; init; } = [];

    /// <summary>Its standard input, or null to pass on this process's.</summary>
    public string? Input { get; init; } = "";

    /// <summary>Runs the program, and blocks until it exits.</summary>
    /// <exception cref="FileNotFoundException">It is not installed.</exception>
    /// <exception cref="IOException">It cannot be started, or prints too much.</exception>
    public (int ExitCode, string Output) Run(CancellationToken cancellationToken)
    {
        using var process = Start();
        using var kill = cancellationToken.Register(() => process.Kill(entireProcessTree: true));
        if (Input is not null) Send(process.StandardInput, Input);
        if (BoundedInput.ReadOrNull(process.StandardOutput.BaseStream, OutputBytesMax) is not { } output)
        {
            process.Kill(entireProcessTree: true);
            throw new IOException($"{Command} printed more than {OutputBytesMax >> 20} MiB");
        }

        process.WaitForExit();
        cancellationToken.ThrowIfCancellationRequested();
        return (process.ExitCode, BoundedInput.Decode(output, $"the output of {Command}"));
    }

    private static void Send(StreamWriter input, string text)
    {
        try
        {
            using var pipe = input.BaseStream;
            pipe.Write(Encoding.UTF8.GetBytes(text));
        }
        catch (IOException)
        {
            // It has exited without reading. Its exit code and output give the cause.
        }
    }

    private Process Start()
    {
        var path = Launcher.Find(Command, allowsBatchFiles: true)
            ?? throw new FileNotFoundException($"{Command} was not found");
        var start = new ProcessStartInfo(path, Arguments)
        {
            RedirectStandardInput = Input is not null,
            RedirectStandardOutput = true,
        };
        foreach (var (name, value) in Variables) start.Environment[name] = value;
        try
        {
            return Launcher.Start(start);
        }
        catch (Win32Exception rejected)
        {
            throw new IOException(rejected.Message, rejected);
        }
    }
}
