using ControlPlane.ApiServer.Auditing;
using ControlPlane.Client.Logging;
using ControlPlane.Client.Yaml;
using ControlPlane.Server.Messages;

namespace ControlPlane.Server.Configuration;

/// <summary>The audit flags of a server, which have kube-apiserver's names.</summary>
internal static class AuditSettings
{
    private static readonly Setting LogPath = new(
        "audit-log-path", "FILE", "Write an audit log to this file, or to standard output with - (default: disabled).");

    private static readonly Setting PolicyFile = new(
        "audit-policy-file", "FILE", "A Kubernetes audit Policy (default: the metadata of requests, without bodies).");

    private static readonly Setting MaxSize =
        new("audit-log-maxsize", "MIB", "Size at which the audit log is rotated; 0 is never (default 100).");

    private static readonly Setting MaxBackup =
        new("audit-log-maxbackup", "N", "Number of rotated audit logs to keep; 0 is all (default 10).");

    private static readonly Setting MaxAge =
        new("audit-log-maxage", "DAYS", "Age at which rotated audit logs are deleted; 0 is never (default 0).");

    public static IReadOnlyList<Setting> Rows { get; } = [LogPath, PolicyFile, MaxSize, MaxBackup, MaxAge];

    /// <summary>Opens the audit log, which stays open until the process exits. Returns null if it is off.</summary>
    /// <exception cref="CommandException">The policy is invalid, or the file is not writable.</exception>
    public static AuditLog? Open(Settings given, ConsoleLog log)
    {
        if (given[LogPath] is not { Length: > 0 } path)
        {
            return Rows.FirstOrDefault(row => given[row] is not null) is { } other
                ? throw new UsageException($"{other.Flag} has no effect without a file in {LogPath.Flag}") : null;
        }

        var policy = given[PolicyFile] is { } policyPath ? ReadPolicy(policyPath) : AuditPolicy.Default;
        if (path == "-")
        {
            var output = Console.OpenStandardOutput();
            return new(policy, line => output.Write(line.Span), TimeProvider.System, log.For("audit"));
        }

        var file = new RotatingFile(Path.GetFullPath(path), (long)Number(MaxSize, 100) << 20, Number(MaxBackup, 10),
            Number(MaxAge, 0), TimeProvider.System);
        try
        {
            file.Append(default);
            return new(policy, file.Append, TimeProvider.System, log.For("audit"));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"{LogPath.Flag} {path}: {error.Message} Choose a writable file, or -.");
        }

        int Number(Setting setting, int byDefault) => given[setting] is not { } text ? byDefault
            : int.TryParse(text, out var number) && number >= 0 ? number
            : throw new UsageException($"{setting.Flag} {text}: expected a whole number, such as 30");
    }

    private static AuditPolicy ReadPolicy(string path)
    {
        try
        {
            return AuditPolicy.Parse(YamlDocuments.Read(File.ReadAllBytes(path), path) is [var one] ? one.Root : null);
        }
        catch (Exception error) when (error is FormatException or ManifestException or IOException
            or UnauthorizedAccessException or ArgumentException)
        {
            throw new CommandException($"{PolicyFile.Flag} {path}: {error.Message}");
        }
    }
}
