using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Plugins;

/// <summary>
/// The directory that an agent shares with node plug-ins. It has the kubelet's layout, which charts name. A file in it
/// names the data directory of its one owner, since the owner's pods and mounts outlive its process.
/// </summary>
internal sealed class KubeletDirectory : IAgentComponent
{
    public const string Standard = "/var/lib/kubelet";

    /// <summary>The name, in the data directory, of the directory of an agent that has no other.</summary>
    public const string PrivateName = "kubelet";

    /// <summary>The name, in the data directory, of the file that has the path in use.</summary>
    public const string ChoiceName = "kubelet-dir";

    /// <summary>The name, in the data directory, of the directory with a record of each mounted volume.</summary>
    public const string JournalName = "mounts";

    private const UnixFileMode OwnerOnly = AtomicFile.OwnerOnly | UnixFileMode.UserExecute;

    private readonly string _data;
    private readonly Lock _mounting = new();

    private KubeletDirectory(string data, string root)
    {
        _data = data;
        Root = Path.TrimEndingDirectorySeparator(Path.GetFullPath(root, data));
    }

    public string Root { get; }

    public string PluginsRegistry => Path.Combine(Root, "plugins_registry");

    public string Plugins => Path.Combine(Root, "plugins");

    public string Pods => Path.Combine(Root, "pods");

    /// <summary>Where CSI volumes are staged, and block volumes are published.</summary>
    public string CsiMounts => Path.Combine(Plugins, "kubernetes.io", "csi");

    public string DevicePlugins => Path.Combine(Root, "device-plugins");

    /// <summary>Why the agent does not use the preferred directory, or null.</summary>
    public string? FallbackReason { get; private set; }

    private bool HasPlugins => ((string[])[PluginsRegistry, Plugins, DevicePlugins]).Where(Directory.Exists)
        .SelectMany(Directory.GetFileSystemEntries).Any(path => Path.GetFileName(path) != "kubelet.sock");

    private bool HasVolumes => new DirectoryInfo(Path.Combine(_data, JournalName)) is { Exists: true } journal
        && journal.EnumerateFiles("*.json").Any();

    private string OwnerFile => Path.Combine(Root, "controlplane-agent");

    private string SelfMountFile => Path.Combine(Root, "controlplane-self-mount");

    /// <summary>Chooses and creates an agent's directory.</summary>
    /// <param name="wanted">The configured path, absolute or relative to <paramref name="data"/>, or null.</param>
    /// <param name="preferred">Used if no path is configured and it is available. Null if the agent lacks root.</param>
    /// <exception cref="IOException">The directory is unavailable, or volumes are mounted in another.</exception>
    public static KubeletDirectory Acquire(string data, string? wanted, string? preferred)
    {
        data = Path.GetFullPath(data);
        var own = new KubeletDirectory(data, PrivateName);
        var last = Find(data);

        // An agent that has fallen back stays there once something depends on that path.
        if (wanted is null && preferred is not null && last?.Root == own.Root && (own.HasPlugins || own.HasVolumes))
        {
            preferred = null;
            own.FallbackReason = "plug-ins or volumes already use this one";
        }

        var chosen = (wanted ?? preferred) is { } path ? new KubeletDirectory(data, path) : own;
        if (last is { HasVolumes: true } && last.Root != chosen.Root)
        {
            throw new IOException($"cannot use {chosen.Root}: volumes are mounted in {last.Root}; start the agent with "
                + $"--kubelet-dir {last.Root}, and drain the node first");
        }

        var obstacle = chosen.Claim();
        if (obstacle is not null && wanted is null && last?.Root != chosen.Root)
        {
            own.FallbackReason = obstacle;
            obstacle = (chosen = own).Claim();
        }

        if (obstacle is not null)
        {
            throw new IOException($"cannot use {chosen.Root}: {obstacle}; choose another directory with --kubelet-dir");
        }

        if (last?.Root == chosen.Root) return chosen;
        last?.Release();
        AtomicFile.Write(Path.Combine(data, ChoiceName), chosen.Root, AtomicFile.OwnerOnly, Durability.ProcessCrash);
        return chosen;
    }

    /// <summary>Returns the directory that an agent last used, unless it has released it.</summary>
    public static KubeletDirectory? Find(string data) => Read(Path.Combine(data, ChoiceName)) is { } root
        && new KubeletDirectory(data, root) is var found && found.IsOwnedBy(data) ? found : null;

    /// <summary>Lets mounts propagate from a driver's container. Call it before anything is mounted below.</summary>
    /// <exception cref="IOException">The agent is not permitted to mount.</exception>
    public void MakeShared()
    {
        lock (_mounting)
        {
            if (MountTable.IsShared(Root)) return;
            if (!MountTable.IsMountPoint(Root)) File.WriteAllBytes(SelfMountFile, []);
            MountTable.MakeShared(Root);
        }
    }

    /// <summary>Unmounts all volumes without their drivers, which have stopped with the other pods.</summary>
    public void UnmountVolumes()
    {
        MountTable.UnmountBelow(Pods);
        MountTable.UnmountBelow(Plugins);
    }

    /// <summary>Lets another agent have the directory, unless volumes are still mounted in it.</summary>
    public void Release()
    {
        if (!IsOwnedBy(_data) || (MountTable.FirstBelow(Pods) ?? MountTable.FirstBelow(Plugins)) is not null) return;
        if (File.Exists(SelfMountFile)) _ = Native.Unmount(Root, Native.UnmountDetach);
        File.Delete(SelfMountFile);
        File.Delete(OwnerFile);
    }

    public Task TearDownAsync(CancellationToken cancellationToken)
    {
        Release();
        return Task.CompletedTask;
    }

    private static string? Read(string file) =>
        File.Exists(file) && File.ReadAllText(file) is { Length: > 0 } text ? text : null;

    private bool IsOwnedBy(string data) => Directory.Exists(Root) && (MountTable.Contains(data, Root)
        || (Read(OwnerFile) is { } owner && Directory.Exists(owner)
            && MountTable.RealPath(owner) == MountTable.RealPath(data)));

    /// <returns>Why the directory is unavailable, or null.</returns>
    private string? Claim()
    {
        if (MountTable.Contains(Root, _data)) return "it contains the agent's data directory";
        if (File.Exists(Path.Combine(Root, "cpu_manager_state"))) return "it belongs to a kubelet";
        try
        {
            Directory.CreateDirectory(Root, OwnerOnly);
            using var exclusive = DirectoryFlock.Acquire(Root);
            if (!IsOwnedBy(_data))
            {
                var owner = Read(OwnerFile);
                if (Directory.Exists(owner)) return $"it belongs to the agent with --data {owner}";
                AtomicFile.Write(OwnerFile, _data, AtomicFile.OwnerOnly, Durability.PowerLoss);
            }

            // Under an earlier release, a hostPath volume may have created it with a wider mode.
            File.SetUnixFileMode(Root, OwnerOnly);
            foreach (var inner in (string[])[PluginsRegistry, Plugins, Pods, DevicePlugins])
            {
                Directory.CreateDirectory(inner, OwnerOnly);
            }

            return null;
        }
        catch (Exception denied) when (denied is IOException or UnauthorizedAccessException)
        {
            return denied.Message.TrimEnd('.');
        }
    }
}
