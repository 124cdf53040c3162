using ControlPlane.ApiServer.Auditing;
using ControlPlane.Client.Logging;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Server.Configuration;

/// <summary>The audit flags of a server, which have kube-apiserver's names.</summary>
internal static class AuditSettings
{
    private static readonly SettingTable Table = new();

    private static readonly Setting<string> LogPath = Table.Text(
        "audit-log-path", "FILE", "Write an audit log to this file, or to standard output with - (default: disabled).");

    private static readonly Setting<string> PolicyFile = Table.Text(
        "audit-policy-file", "FILE", "A Kubernetes audit Policy (default: the metadata of requests, without bodies).");

    private static readonly Setting<int> MaxSize = Table.Number(
        "audit-log-maxsize", "MIB", "Size at which the audit log is rotated; 0 is never.", min: 0, byDefault: "100");

    private static readonly Setting<int> MaxBackup = Table.Number(
        "audit-log-maxbackup", "N", "Number of rotated audit logs to keep; 0 is all.", min: 0, byDefault: "10");

    private static readonly Setting<int> MaxAge = Table.Number(
        "audit-log-maxage", "DAYS", "Age at which rotated audit logs are deleted; 0 is never.", min: 0, byDefault: "0");

    public static IReadOnlyList<Setting> Rows => Table.Rows;

    /// <summary>Opens the audit log, which stays open until the process exits. Returns null if it is off.</summary>
    /// <exception cref="UserException">The policy is invalid, or the file is not writable.</exception>
    public static AuditLog? Open(Settings given, ConsoleLog log)
    {
        if (given[LogPath] is not { Length: > 0 } path)
        {
            return Rows.FirstOrDefault(row => given[row] is not null) is { } other
                ? throw new InputException($"{other.Flag} has no effect without a file in {LogPath.Flag}") : null;
        }

        var policy = given[PolicyFile] is { } policyPath ? ReadPolicy(policyPath) : AuditPolicy.Default;
        if (path == "-")
        {
            var output = Console.OpenStandardOutput();
            return new(policy, line => output.Write(line.Span), TimeProvider.System, log.For("audit"));
        }

        var file = new RotatingFile(Path.GetFullPath(path), (long)given.Get(MaxSize) << 20, given.Get(MaxBackup),
            given.Get(MaxAge), TimeProvider.System);
        try
        {
            file.Append(default);
            return new(policy, file.Append, TimeProvider.System, log.For("audit"));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new UserException($"{LogPath.Flag} {path}: {error.Message} Choose a writable file, or -.");
        }
    }

    private static AuditPolicy ReadPolicy(string path)
    {
        try
        {
            var documents = YamlDocuments.Read(BoundedInput.ReadBytes(path), path);
            return AuditPolicy.Parse(documents is [var one] ? one.Root : null);
        }
        catch (Exception error) when (error is FormatException or ManifestException or IOException
            or UnauthorizedAccessException or ArgumentException)
        {
            throw new UserException($"{PolicyFile.Flag} {path}: {error.Message}");
        }
    }
}
