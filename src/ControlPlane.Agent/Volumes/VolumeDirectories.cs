using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Volumes;

/// <summary>
/// Manages the directories of local persistent volumes, <c>&lt;data&gt;/volumes/&lt;volume&gt;/</c>. They survive pod,
/// agent and host restarts, and are kept for some days after their claim is deleted.
/// </summary>
/// <param name="data">The agent's data directory.</param>
internal sealed class VolumeDirectories(string data)
{
    private const UnixFileMode OwnerOnly = AtomicFile.OwnerOnly | UnixFileMode.UserExecute;

    private const long FullDiskFreeBytes = 1 << 20;

    private readonly VolumeRecords _records = new(Path.GetFullPath(data));

    public string Root { get; } = Path.Combine(Path.GetFullPath(data), "volumes");

    public KeptVolumes Kept => new(Root);

    /// <summary>Returns the names of all directories, which are the handles of their volumes.</summary>
    public IEnumerable<string> Names() => !Directory.Exists(Root) ? []
        : new DirectoryInfo(Root).EnumerateDirectories().Select(one => one.Name)
            // The names from StagingOf have a leading dot.
            .Where(name => name is not ("lost+found" or ['.', ..]));

    /// <summary>Returns where the first files of a volume are kept while they are copied, and afterward.</summary>
    public static (string Partial, string Complete) StagingOf(string volume)
    {
        var stem = Path.Combine(Path.GetDirectoryName(volume)!, $".{Path.GetFileName(volume)}");
        return ($"{stem}.filling", $"{stem}.filled");
    }

    public bool Exists(PersistentVolume volume) => Directory.Exists(PathOf(volume));

    /// <summary>Whether a volume's directory was created on another host. An unmounted disk leaves a record.</summary>
    public bool IsOnOtherHost(PersistentVolume volume) =>
        volume.Status.Reason == PersistentVolume.DirectoryCreated && !Exists(volume) && _records.Of(volume) is null;

    /// <summary>Creates <see cref="Root"/> or repairs its mode. The volumes in it are world-writable.</summary>
    public void SecureRoot()
    {
        var root = Directory.CreateDirectory(Root);
        if ((root.UnixFileMode & ~(OwnerOnly | UnixFileMode.SetGroup)) != 0) root.UnixFileMode = OwnerOnly;
    }

    /// <summary>Records on disk that a volume's directory exists, or that a copy has superseded it.</summary>
    public void Record(PersistentVolume volume)
    {
        var isSuperseded = volume.Metadata.Annotations?.ContainsKey(LocalVolumeAnnotations.SupersededBy) == true;
        if (isSuperseded || Exists(volume)) _records.Save(volume);
    }

    /// <summary>Returns why a volume's claim must not use its directory, as after a cluster restore, or null.</summary>
    public string? StalenessOf(PersistentVolume volume)
    {
        // An administrator may give a retained source to another claim.
        if (_records.Of(volume)?.SupersededBy.Split('/') is not [var claimUid, var node, var copy]
            || claimUid != volume.Spec.ClaimRef?.Uid) return null;
        return $"claim {volume.Spec.ClaimRef.Namespace}/{volume.Spec.ClaimRef.Name} was moved or restored after the "
            + $"cluster's backup, and its newer data is in volumes/{copy} on node {node}; replace {PathOf(volume)} "
            + $"with that directory, and then delete {_records.PathOf(volume.Spec.Csi!.VolumeHandle)}";
    }

    /// <summary>Returns the claim that last had a directory, as <c>NAMESPACE/NAME</c>, or null if unknown.</summary>
    public string? ClaimOf(string name) => _records.Find(name) is { Claim: [_, ..] claim } ? claim : null;

    /// <summary>Returns whether a directory is a copy that a pod has used, and that no other has superseded.</summary>
    public bool IsNewestCopy(string name) =>
        File.Exists(UseMarkOf(name)) && _records.Find(name) is not { SupersededBy: [_, ..] };

    /// <summary>Returns the directory of a volume on this node, creating it at its first use.</summary>
    /// <param name="wasUsed">Whether there is evidence of an earlier use besides the volume's status.</param>
    /// <exception cref="VolumeMountException">The directory is lost or superseded.</exception>
    public string Ensure(PersistentVolume volume, bool wasUsed)
    {
        var path = PathOf(volume);

        // What a pod wrote now would be missing from the copy to which the claim switches (ADR 144).
        if (volume.Metadata.Annotations?.ContainsKey(LocalVolumeAnnotations.ReplacedBy) == true)
        {
            throw new VolumeMountException(volume.Metadata.Name, "it is being moved or restored; wait for that to end");
        }

        if (StalenessOf(volume) is { } staleness) throw new VolumeMountException(volume.Metadata.Name, staleness);
        SecureRoot();
        if (!Directory.Exists(path)) Create(volume, path, wasUsed || _records.Of(volume) is not null);
        _records.Save(volume);

        // The mark keeps Remove from deleting a copy that has newer data than its source. It is on disk, because a
        // restored cluster has forgotten the use.
        if (volume.Metadata.Name.StartsWith("copy-", StringComparison.Ordinal) && !File.Exists(UseMarkOf(path)))
        {
            AtomicFile.Write(UseMarkOf(path), "", AtomicFile.OwnerOnly, Durability.PowerLoss);
        }

        ApplyQuota(volume);
        return path;
    }

    /// <summary>Sets, changes or lifts the size limit of an existing directory, if this node can enforce one.</summary>
    public void ApplyQuota(PersistentVolume volume)
    {
        if (HasQuota(volume)) ProjectQuota.Assign(PathOf(volume));
        var sizeBytes = HasQuota(volume) ? Quantity.Parse(volume.Spec.Capacity!["storage"]).Value : 0;
        ProjectQuota.Limit(PathOf(volume), sizeBytes);
    }

    public static bool HasQuota(PersistentVolume volume) =>
        volume.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.EnforceSize) == "true";

    private static void Create(PersistentVolume volume, string path, bool wasUsed)
    {
        // Never replace lost data with an empty directory: a database would start as if it were new.
        if (wasUsed || volume.Status.Reason == PersistentVolume.DirectoryCreated)
        {
            throw new VolumeMountException(volume.Metadata.Name, $"its directory {path} is lost; mount its disk or "
                + $"copy it back, or delete persistentvolumeclaim \"{volume.Spec.ClaimRef?.Name}\" and the pod to "
                + "start with an empty volume. To use its last backup, run: controlplane volume restore "
                + $"-n {volume.Spec.ClaimRef?.Namespace} {volume.Spec.ClaimRef?.Name} --replace");
        }

        // Durable before its record, or a power loss would make a new volume look lost.
        AtomicFile.CreateDirectory(path);
        // World-writable like an emptyDir, since containers may run as any user.
        File.SetUnixFileMode(path, (UnixFileMode)0x1ff);
    }

    /// <summary>
    /// Moves a volume's data to <see cref="Kept"/>, unless it is disposable, and deletes its side files. Can be
    /// repeated after a failure.
    /// </summary>
    /// <returns>False if the data was erased, because the disk has no space even for its record.</returns>
    public bool Remove(PersistentVolume volume, DateTimeOffset now)
    {
        var path = PathOf(volume);

        // A restored cluster can undo a move that has succeeded. The copy is then the only one, and stays as an orphan.
        var isUncommitted = volume.Metadata.Annotations?.ContainsKey(LocalVolumeAnnotations.Replaces) == true;
        if (isUncommitted && File.Exists(UseMarkOf(path))) return true;
        RecursiveDelete.Delete(StagingOf(path).Partial);
        RecursiveDelete.Delete(StagingOf(path).Complete);

        // A container with Bidirectional propagation may have left other file systems mounted here.
        MountTable.UnmountBelow(path);
        ProjectQuota.Limit(path, 0);

        // The source of an uncommitted copy still has the data.
        var hasData = Directory.Exists(path) && Directory.EnumerateFileSystemEntries(path).Any();
        var isSafe = !hasData || isUncommitted || volume.IsDisposable || TryKeep(volume, path, now);
        RecursiveDelete.Delete(path);
        RecursiveDelete.Delete(UseMarkOf(path));
        _records.Forget(volume);
        return isSafe;
    }

    private bool TryKeep(PersistentVolume volume, string path, DateTimeOffset now)
    {
        try
        {
            Kept.Keep(volume, path, now);
            return true;
        }
        catch (IOException)
            when (new DriveInfo(Root).AvailableFreeSpace < FullDiskFreeBytes
                || Inodes.Of(Root) is { AreLow: true, Free: 0 })
        {
            return false;
        }
    }

    private string UseMarkOf(string path) => Path.Combine(Root, $".{Path.GetFileName(path)}.used");

    public string PathOf(PersistentVolume volume)
    {
        // The server has validated the name, so it cannot escape the directory.
        var name = volume.Spec.Csi!.VolumeHandle;
        Invariant.That(name.Length > 0 && name[0] != '.' && !name.Contains('/'));
        return Path.Combine(Root, name);
    }
}
