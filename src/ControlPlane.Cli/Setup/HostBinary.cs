using System.Diagnostics;
using System.Security.Cryptography;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Setup;

/// <summary>The binary that the units run.</summary>
/// <param name="source">The binary of this process.</param>
/// <param name="target">Where a release's binary is installed.</param>
internal sealed class HostBinary(string source, string target)
{
    private const UnixFileMode Executable =
        AtomicFile.WorldReadable | UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <summary>The path for the units. A build that is not one file, such as the .NET tool, runs in place.</summary>
    public string InstalledPath => IsManaged ? source : target;

    /// <summary>Where <see cref="Install"/> keeps the binary that it replaces, for a rollback.</summary>
    public string PreviousPath => $"{target}-previous";

    /// <summary>Differs between builds, also of one version.</summary>
    public string Hash => field ??= HashOf(IsManaged ? [source, .. Assemblies] : [source]);

    private string[] Assemblies => field ??=
    [
        .. Directory.GetFiles(Path.GetDirectoryName(source)!, "*.dll").Order(StringComparer.Ordinal)
            .Where(path => Path.GetFileName(path).StartsWith("controlplane.", StringComparison.OrdinalIgnoreCase)),
    ];

    private bool IsManaged => Assemblies.Any(path => Path.GetFileName(path) == "controlplane.dll");

    public static HostBinary OfProcess() => new(Environment.ProcessPath!, "/usr/local/bin/controlplane");

    /// <summary>Replaces the installed file by a rename, which running processes do not notice.</summary>
    /// <returns>False if it was up to date.</returns>
    public bool Install()
    {
        if (InstalledPath == source || (File.Exists(target) && HashOf([target]) == Hash)) return false;
        Directory.CreateDirectory(Path.GetDirectoryName(target)!);

        // In a rollback, the source is the previous binary.
        var content = File.ReadAllBytes(source);
        var replaced = File.Exists(target) ? File.ReadAllBytes(target) : null;
        if (replaced is not null) AtomicFile.Write(PreviousPath, replaced, Executable, Durability.PowerLoss);
        AtomicFile.Write(target, content, Executable, Durability.PowerLoss);
        return true;
    }

    /// <summary>
    /// Resets the SELinux label. A file that was moved into place keeps that of its origin, which systemd may not run.
    /// </summary>
    public async Task RelabelAsync()
    {
        const string restorecon = "/usr/sbin/restorecon";
        if (!File.Exists("/sys/fs/selinux/enforce") || !File.Exists(restorecon)) return;
        var failure = $"cannot reset the SELinux label of {InstalledPath}";
        var start = new ProcessStartInfo(restorecon, [InstalledPath]);
        await LocalProgram.RunAsync(start, failure, failure, CancellationToken.None);
    }

    private static string HashOf(string[] paths)
    {
        using var all = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (var path in paths)
        {
            using var file = File.OpenRead(path);
            all.AppendData(SHA256.HashData(file));
        }

        return Convert.ToHexStringLower(all.GetCurrentHash());
    }
}
