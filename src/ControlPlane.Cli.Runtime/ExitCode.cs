namespace ControlPlane.Cli.Runtime;

/// <summary>The exit codes of all commands.</summary>
internal static class ExitCode
{
    /// <summary>The command succeeded.</summary>
    public const int Success = 0;

    /// <summary>The command failed, or the server rejected it.</summary>
    public const int Failed = 1;

    /// <summary>The command line was invalid.</summary>
    public const int UsageError = 2;

    /// <summary>Interrupted by Ctrl-C (128 + SIGINT).</summary>
    public const int Interrupted = 130;
}
