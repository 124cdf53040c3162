using System.Text;
using ControlPlane.Agent;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Hosting;

/// <summary>
/// Where <c>dev</c> stores its data and its kubeconfig. Root and a user cannot share images and volumes, so whichever
/// of them comes second gets a cluster beside the default directory. Both write the kubeconfig that clients find.
/// </summary>
/// <param name="Data">An absolute path, as is <paramref name="KubeConfig"/>.</param>
/// <param name="Private">The directories to hide from pods.</param>
internal sealed record DevDirectory(string Data, string KubeConfig, IReadOnlyList<string> Private)
{
    public const string DefaultName = ".controlplane";

    // The first is replaced at every start, so it belongs to whoever ran the cluster last.
    private static readonly string[] OwnedFiles = ["store/incarnation", "pki/admin.key"];

    /// <summary>Returns the relative path that this process uses without <c>--data</c>.</summary>
    public static string ChooseDefault()
    {
        if (SudoUser.Current is not { } user) return IsDenied(DefaultName) ? $"{DefaultName}-user" : DefaultName;
        var witness = OwnedFiles.Select(file => Path.Combine(DefaultName, file)).FirstOrDefault(File.Exists);
        return user.Owns(witness ?? DefaultName) ? $"{DefaultName}-root" : DefaultName;
    }

    /// <summary>Chooses the paths, and under sudo lets the user reach the kubeconfig.</summary>
    /// <param name="data">The value of the flag or null, as is <paramref name="kubeconfig"/>.</param>
    /// <exception cref="UserException">The directory is another user's, or under sudo a link.</exception>
    public static DevDirectory Prepare(string? data, string? kubeconfig, TerminalWriter notes)
    {
        var named = Path.GetFullPath(data ?? DefaultName);
        var chosen = Path.GetFullPath(data ?? ChooseDefault());
        var configPath = Path.GetFullPath(kubeconfig ?? Path.Combine(named, "kubeconfig"));
        if (IsDenied(chosen) || (chosen != named && IsFileDenied(configPath)))
        {
            throw new UserException($"cannot use {named} as the data directory: it belongs to another user. Run the "
                + "command with sudo, or choose a writable directory with --data.");
        }

        if (SudoUser.Current is { } user)
        {
            if (chosen != named && user.Owns(chosen))
            {
                throw new UserException($"{chosen} must belong to root; remove it, or choose another with --data");
            }

            if (data is null || !Path.Exists(named)) user.GiveDirectory(named);

            // The server renews the credentials in this file at its start, and would follow a link.
            if (new FileInfo(configPath).LinkTarget is not null) user.WriteSecret(configPath, []);
        }

        if (chosen != named)
        {
            notes.WriteLine($"Note: {DefaultName} has another user's cluster, so this one is stored in {chosen}.");
        }

        return new(chosen, configPath, chosen == named ? [chosen] : [chosen, named]);
    }

    public void WriteKubeConfig(Uri server, PkiDirectory identity)
    {
        if (SudoUser.Current is not { } user)
        {
            AdminKubeConfig.Write(KubeConfig, [server], identity);
            return;
        }

        var yaml = AdminKubeConfig.ToYaml([server], identity.AuthorityPem, identity.Admin);
        user.WriteSecret(KubeConfig, Encoding.UTF8.GetBytes(yaml));
    }

    // Tests access rather than ownership, which means little on a shared or foreign file system.
    private static bool IsDenied(string directory) =>
        OwnedFiles.Any(file => IsFileDenied(Path.Combine(directory, file)));

    private static bool IsFileDenied(string path)
    {
        try
        {
            File.OpenHandle(path, access: FileAccess.ReadWrite, share: FileShare.ReadWrite).Dispose();
            return false;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return failure is UnauthorizedAccessException;
        }
    }
}
