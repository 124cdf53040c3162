using ControlPlane.Agent;
using ControlPlane.Cli.Hosting;
using ControlPlane.Replica;

namespace ControlPlane.Cli.Installation;

/// <summary>The data directory of a server, an agent or <c>dev</c>, as <c>uninstall</c> sees it.</summary>
internal sealed class InstalledData(string path) : IDisposable
{
    // The user may have chosen a directory that has other content, so only these entries are deleted. The last of each
    // list identifies the directory, so that an interrupted deletion can be repeated.
    private static readonly string[] AgentEntries =
    [
        "pods", "volumes", "images", "pinned", "network-cache", "pod-range", "name-ports", "relays-ports",
        "mount-points.json", "api-port", "servers.json", "usage-history", "kubelet", "kubelet-dir", "kubeconfig",
        "volume-records", "mounts", "device-resources", "history", "results", "disk-probe", "held-address",
        "lock", "agent-id",
    ];

    private static readonly string[] ServerEntries =
    [
        "agent", "simulated-agent", "store", "registry", "plugins", "kubeconfig", "join-token",
        ClusterKeys.HostSecretName, MemberRecord.FileName, "pki.new", "pki",
    ];

    private readonly List<FileStream> _locks = [];

    public string FullPath => path;

    public bool IsRecognized => Directory.Exists(path) && (IsServer || IsAgent(path));

    /// <summary>The directory of the agent, which <c>dev</c> keeps inside its server's. Null if it has none.</summary>
    public string? AgentDirectory => Array.Find([path, Path.Combine(path, "agent")], IsAgent);

    // The directories of `setup` need no identifying file, which may be lost or not yet written.
    private bool IsServer => (path == SetupState.ServerDirectory && SetupState.Exists)
        || (File.Exists(Path.Combine(path, "pki", "ca.key")) && File.Exists(Path.Combine(path, "pki", "admin.crt")));

    /// <summary>Takes the locks of the agent and the store until disposed.</summary>
    /// <exception cref="UserException">A process is using the directory.</exception>
    public void Lock()
    {
        foreach (var name in (string[])["lock", "store/lock", "agent/lock"])
        {
            var file = Path.Combine(path, name);
            try
            {
                if (File.Exists(file)) _locks.Add(new(file, FileMode.Open, FileAccess.ReadWrite, FileShare.None));
            }
            catch (IOException)
            {
                throw new UserException($"a server or agent is using {path}; stop it and run this command again");
            }
        }
    }

    /// <summary>Deletes the data, and the directory if that leaves it empty.</summary>
    /// <returns>The names of the entries that remain.</returns>
    public List<string> Delete(bool keepsVolumes)
    {
        string[] serverEntries = IsServer ? [.. ReplacedEntries(), .. ServerEntries] : [];
        string[] entries = [.. IsAgent(path) ? AgentEntries : [], .. serverEntries];
        string[] kept = keepsVolumes ? ["volumes", "volume-records"] : [];
        foreach (var entry in entries.Except(kept)) AgentCleanup.Delete(Path.Combine(path, entry));
        List<string> rest = [.. new DirectoryInfo(path).GetFileSystemInfos().Select(entry => entry.Name).Order()];
        if (rest is not ([] or [".gitignore"])) return rest;
        File.Delete(Path.Combine(path, ".gitignore"));
        try
        {
            Directory.Delete(path);
        }
        catch (IOException)
        {
            // It is a mount point, and now empty.
        }

        return [];
    }

    public void Dispose() => _locks.ForEach(file => file.Dispose());

    // What `setup --replace-server` has set aside: old stores and, after a restore, the CA keys.
    private List<string> ReplacedEntries() =>
        [.. new DirectoryInfo(path).GetDirectories("replaced-????????-??????-???").Select(entry => entry.Name)];

    private static bool IsAgent(string directory) => (directory == SetupState.AgentDirectory && SetupState.Exists)
        || File.Exists(Path.Combine(directory, "agent-id"));
}
