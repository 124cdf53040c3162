using System.Globalization;
using System.Text.Json;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Processes;

/// <summary>The folder of one pod, so that an agent that comes back finds it:
/// <code>
/// &lt;data&gt;/pods/&lt;uid&gt;/pod.json           the pod as last seen
/// &lt;data&gt;/pods/&lt;uid&gt;/state.json         what the agent knows of it (PodState)
/// &lt;data&gt;/pods/&lt;uid&gt;/volumes/&lt;name&gt;/    emptyDir, configMap, secret, downwardAPI, projected
/// &lt;data&gt;/pods/&lt;uid&gt;/subpaths/          see SubPath
/// &lt;data&gt;/pods/&lt;uid&gt;/work/              the working directory
/// &lt;data&gt;/pods/&lt;uid&gt;/tmp/&lt;container&gt;/   its /tmp, when the agent is root
/// &lt;data&gt;/pods/&lt;uid&gt;/layers             the layers of the images it has used, one a line
/// &lt;data&gt;/pods/&lt;uid&gt;/names/             hosts, hostname and resolv.conf of containers that run images
/// &lt;data&gt;/pods/&lt;uid&gt;/network/           see PodNetworks
/// &lt;data&gt;/pods/&lt;uid&gt;/namespaces/        see PodNamespaces
/// &lt;data&gt;/pods/&lt;uid&gt;/logs/&lt;container&gt;/&lt;attempt&gt;.{log,idx,pid,exit,err,reader,message}
/// </code>
/// A run of an image has other files: see <see cref="Containers.ContainerRun"/>.</summary>
internal sealed class PodDirectory
{
    private const string LayerNoteName = "layers";

    // Striped by uid: instances of this class are created per call.
    private static readonly Lock[] VolumeLocks = [.. Enumerable.Range(0, 64).Select(_ => new Lock())];

    private readonly string _path;

    public PodDirectory(string data, string uid)
    {
        // The uid comes from the API; as a folder name it must not lead elsewhere.
        Invariant.That(uid.Length > 0 && uid.All(c => char.IsAsciiLetterOrDigit(c) || c == '-'));
        _path = Path.Combine(Root(data), uid);
    }

    public string Volumes => Path.Combine(_path, "volumes");

    /// <summary>Held while projected volumes are written or deleted.</summary>
    public Lock VolumeLock =>
        VolumeLocks[(uint)StringComparer.Ordinal.GetHashCode(Path.GetFileName(_path)) % VolumeLocks.Length];

    public string Volume(string name) => Path.Combine(Volumes, name);

    /// <summary>The copy of a <c>subPath</c> of a projected volume.</summary>
    public string SubPath(string container, int mountIndex) =>
        Path.Combine(_path, "subpaths", container, mountIndex.ToString(CultureInfo.InvariantCulture));

    /// <summary>The working directory of containers that ask for none.</summary>
    public string Work => Path.Combine(_path, "work");

    /// <summary>A file: see <see cref="Images.ImageStore.TryUse"/>.</summary>
    public string LayerNote => Path.Combine(_path, LayerNoteName);

    /// <summary>The folder of the files by which programs look up names.</summary>
    public string Names => Path.Combine(_path, "names");

    public string Network => Path.Combine(_path, "network");

    public PodNamespaces Namespaces => new(Path.Combine(_path, "namespaces"));

    /// <summary>The folder that a container sees as <c>/tmp</c>. It lives as long as the pod.</summary>
    public string Temporary(string container)
    {
        var path = Path.Combine(_path, "tmp", container);
        if (Directory.Exists(path)) return path;
        Directory.CreateDirectory(path);

        // As /tmp is: every user may write, and remove only files of their own.
        File.SetUnixFileMode(path, (UnixFileMode)0x3ff);
        return path;
    }

    /// <summary>An empty folder to be seen in place of a hidden one.</summary>
    public string Cover(int number)
    {
        var path = Path.Combine(_path, "covers", number.ToString(CultureInfo.InvariantCulture));
        Directory.CreateDirectory(path);
        return path;
    }

    public static string Root(string data) => Path.Combine(data, "pods");

    /// <summary>The <see cref="LayerNote"/> of each pod that has one.</summary>
    public static IEnumerable<string> LayerNotes(string data) => !Directory.Exists(Root(data)) ? []
        : Directory.EnumerateDirectories(Root(data)).Select(pod => Path.Combine(pod, LayerNoteName)).Where(File.Exists);

    /// <summary>Makes the folders; the pod's own are for its owner's eyes only.</summary>
    public void Create()
    {
        const UnixFileMode ownerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        Directory.CreateDirectory(_path, ownerOnly);
        Directory.CreateDirectory(Work);
    }

    /// <summary>The files of one run without extension: see <see cref="Shim"/>.</summary>
    public string Stem(string container, int attempt) =>
        Path.Combine(_path, "logs", container, attempt.ToString(CultureInfo.InvariantCulture));

    /// <summary>Whether the pod has run images, or programs of the machine. Null: it has started nothing.</summary>
    public bool? RanImages()
    {
        // Only a shim writes a .pid. It counts first: the layers may be those of an ephemeral container.
        var logs = Path.Combine(_path, "logs");
        return Directory.Exists(logs) && Directory.EnumerateDirectories(logs)
            .Any(container => Directory.EnumerateFiles(container, "*.pid").Any()) ? false
            : File.Exists(LayerNote) ? true : null;
    }

    /// <summary>Makes room for the files of a run.</summary>
    /// <returns>Their path without extension.</returns>
    public string PrepareRun(string container, int attempt)
    {
        var stem = Stem(container, attempt);
        Directory.CreateDirectory(Path.GetDirectoryName(stem)!);
        DropRunsBefore(container, attempt - 1);

        // A run that a crash interrupted between order and note may have left files.
        foreach (var stale in Directory.EnumerateFiles(Path.GetDirectoryName(stem)!, Path.GetFileName(stem) + ".*"))
        {
            File.Delete(stale);
        }

        return stem;
    }

    /// <summary>The pods that have a folder.</summary>
    public static IEnumerable<Pod> PodsIn(string data) => Directory.EnumerateDirectories(Root(data))
        .Select(folder => Path.GetFileName(folder))
        // Being removed, or half removed when an agent was killed.
        .Where(name => !name.StartsWith('.'))
        .Select(uid => new PodDirectory(data, uid).LoadPod()).OfType<Pod>();

    /// <summary>Keeps pod and state for the next agent.</summary>
    /// <param name="release">See <see cref="Runtimes.IContainerRuntime.Release"/>.</param>
    public void Save(Pod pod, PodState state, Action<Pod> release)
    {
        if (state.IsEvicted)
        {
            // The disk may be full: first the pod ends and gives its room back, then that is written down.
            if (!state.IsOver) return;
            release(pod);
            DropWritten();
        }

        Create();
        SavePod(JsonSerializer.SerializeToUtf8Bytes(pod, Pod.TypeInfo));
        SaveState(state);
    }

    /// <summary>Unmounts memory-backed volumes, and whatever a container has mounted into a volume.</summary>
    public void UnmountVolumes(Pod pod)
    {
        if (pod.Spec.InitContainers.Concat(pod.Spec.Containers).SelectMany(container => container.VolumeMounts)
            .Any(mount => mount.MountPropagation is not (null or "None")))
        {
            MountTable.UnmountBelow(Volumes);
        }

        foreach (var volume in pod.Spec.Volumes.Where(volume => volume.EmptyDir?.Medium == "Memory"))
        {
            MemoryFolders.Drop(Volume(volume.Name));
        }
    }

    public void SavePod(ReadOnlySpan<byte> json) => Replace("pod.json", json);

    public void SaveState(PodState state) =>
        Replace("state.json", JsonSerializer.SerializeToUtf8Bytes(state, PodStateJson.Default.PodState));

    /// <summary>The pod that <see cref="SavePod"/> kept, or null; a file damaged by a crash counts as none.</summary>
    public Pod? LoadPod() => Load("pod.json", bytes => JsonSerializer.Deserialize(bytes, Pod.TypeInfo));

    public PodState? LoadState() =>
        Load("state.json", bytes => JsonSerializer.Deserialize(bytes, PodStateJson.Default.PodState));

    /// <summary>Removes the logs of runs before <paramref name="attempt"/>: the last and the one before are
    /// kept.</summary>
    public void DropRunsBefore(string container, int attempt)
    {
        var folder = Path.Combine(_path, "logs", container);
        if (!Directory.Exists(folder)) return;
        foreach (var file in Directory.EnumerateFiles(folder))
        {
            if (int.TryParse(Path.GetFileNameWithoutExtension(file), CultureInfo.InvariantCulture, out var number)
                && number < attempt)
            {
                File.Delete(file);
            }
        }
    }

    public void Delete()
    {
        lock (VolumeLock) FolderRemoval.Delete(_path);
    }

    /// <summary>The disk usage of the pod: logs, writable layers and volumes other than claims.</summary>
    public long WrittenBytes() => DiskUsage.Of(_path);

    /// <summary>The disk usage of one container: its logs, and what it wrote outside volumes. containerd's writable
    /// layer is not included.</summary>
    public long WrittenBytes(string container) =>
        DiskUsage.Of(Path.Combine(_path, "logs", container)) + DiskUsage.Of(Path.Combine(_path, "tmp", container));

    /// <summary>Removes the files that the pod wrote, except logs. Nothing of the pod runs any more.</summary>
    public void DropWritten()
    {
        lock (VolumeLock) FolderRemoval.Delete(Volumes);
        foreach (var folder in (string[])[Work, Path.Combine(_path, "tmp")]) FolderRemoval.Delete(folder);
    }

    private void Replace(string name, ReadOnlySpan<byte> bytes)
    {
        // Beside and renamed: a crash leaves the old file or the new one.
        var path = Path.Combine(_path, name);
        File.WriteAllBytes(path + ".new", bytes);
        File.Move(path + ".new", path, overwrite: true);
    }

    private T? Load<T>(string name, Func<byte[], T?> read) where T : class
    {
        try
        {
            return read(File.ReadAllBytes(Path.Combine(_path, name)));
        }
        catch (Exception exception) when (exception is IOException or JsonException)
        {
            return null;
        }
    }
}
