using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.Json;
using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.ImageTags;
using ControlPlane.Images;
using ControlPlane.Images.Layers;

namespace ControlPlane.Agent.Images;

/// <summary>
/// The node's local image store. Images share the directories of common layers.
/// <code>
/// &lt;data&gt;/images/names/&lt;sha256 of the name&gt;.json   one name of an image (StoredImage)
/// &lt;data&gt;/images/layers/&lt;16 hex digits&gt;/           an unpacked layer, named by its ChainID
/// &lt;data&gt;/images/layers/n&lt;16 hex digits&gt;/          the same, for one namespace of the cluster's registry
/// &lt;data&gt;/images/incoming/                         downloads and layers being unpacked
/// &lt;data&gt;/pods/&lt;uid&gt;/layers                        the layers that a pod uses, one per line
/// </code>
/// The CLI may use the store while an agent is running, so adding or removing layers takes a file lock.
/// </summary>
/// <param name="data">The agent's data directory.</param>
internal sealed class ImageStore(string data, TimeProvider time)
{
    // More parallelism would only contend for the disk.
    private const int ParallelLayers = 3;

    private const int DirectoryNameLength = 16;

    // Layers have tenants' source code, and setuid files.
    private const UnixFileMode RootMode = AtomicFile.OwnerOnly | UnixFileMode.UserExecute;

    // The kubelet's minimum age for garbage collection: a freshly pulled image is about to be used.
    private static readonly TimeSpan MinimumAge = TimeSpan.FromMinutes(2);

    private readonly string _root = Path.Combine(Path.GetFullPath(data), "images");
    private readonly StagedLayers _staged = new(time);

    /// <summary>The directory of unpacked layers.</summary>
    public string Layers => Path.Combine(_root, "layers");

    /// <summary>The staging directory, on the same file system as the layers.</summary>
    public string Incoming => Path.Combine(_root, "incoming");

    private string Names => Path.Combine(_root, "names");

    /// <summary>Mounts a tmpfs over an empty store that is on overlayfs, which cannot store whiteouts.</summary>
    /// <returns>Whether the data directory is on overlayfs.</returns>
    /// <exception cref="IOException">The agent is not permitted to mount.</exception>
    public bool UseTmpfsOnOverlay()
    {
        if (!IsOn(Path.GetDirectoryName(_root)!, "overlay")) return false;
        CreateRoot();
        if (IsOn(_root, "overlay") && All().Count == 0) Tmpfs.Mount(_root, null);
        File.SetUnixFileMode(_root, RootMode);
        return true;
    }

    /// <summary>Discards all images if the store is on tmpfs.</summary>
    public void UnmountTmpfs()
    {
        if (Directory.Exists(_root) && IsOn(_root, "tmpfs")) Tmpfs.Unmount(_root);
    }

    private void CreateRoot() => Directory.CreateDirectory(_root, RootMode);

    private static bool IsOn(string directory, string fileSystem) =>
        new DriveInfo(directory).DriveFormat.StartsWith(fileSystem, StringComparison.Ordinal);

    /// <summary>
    /// Returns the image with this name, or null. A digest reference also matches an image pulled by tag.
    /// </summary>
    public StoredImage? Find(ImageReference name) => Load(FileOf(name.ToString()))
        ?? (name.Digest is null ? null : All().FirstOrDefault(image => image.Id == $"{name with { Tag = null }}"));

    /// <summary>Returns the indexes of the image's layers that need to be downloaded.</summary>
    public IReadOnlyList<int> MissingLayers(ImageReference name, ImageConfig config)
    {
        var slots = DirectoriesOf(name, [.. config.Layers]).Select(_staged.Acquire).ToList();
        var missing = Enumerable.Range(0, slots.Count).Where(index => IsMissing(slots[index])).ToList();
        foreach (var slot in slots) _staged.Release(slot, retain: true);
        return missing;
    }

    /// <summary>Creates a file in the staging directory that is deleted on close.</summary>
    public FileStream CreateTemporaryFile()
    {
        CreateRoot();
        Directory.CreateDirectory(Incoming);
        return new(Path.Combine(Incoming, $"{Guid.NewGuid():n}"), FileMode.CreateNew, FileAccess.ReadWrite,
            FileShare.None, 1, FileOptions.DeleteOnClose);
    }

    /// <summary>Returns whether all layers of an image are present.</summary>
    public bool IsComplete(StoredImage image) =>
        image.Layers.All(layer => Directory.Exists(Path.Combine(Layers, layer)));

    /// <summary>Returns one entry per image name, sorted by name.</summary>
    public IReadOnlyList<StoredImage> All() => !Directory.Exists(Names) ? [] :
        [.. Directory.EnumerateFiles(Names, "*.json").Select(Load).OfType<StoredImage>()
            .OrderBy(image => image.Name, StringComparer.Ordinal)];

    /// <summary>
    /// Adds an image. Skips layers that are already stored, or that a concurrent call or a recent failed pull has
    /// unpacked.
    /// </summary>
    /// <param name="name">Reassigned if another image has it.</param>
    /// <param name="digest">The image's digest.</param>
    /// <param name="open">Opens a layer by index, compressed or not. The stream must be seekable.</param>
    /// <param name="isLoaded">See <see cref="StoredImage"/>.</param>
    /// <exception cref="InvalidDataException">The image is corrupt.</exception>
    public async Task<StoredImage> AddAsync(ImageReference name, ContentDigest digest, ImageConfig config,
        long sizeBytes, Func<int, CancellationToken, Task<Stream>> open, CancellationToken cancellationToken,
        bool isLoaded = false)
    {
        var contents = config.Layers.ToImmutableArray();
        var directories = DirectoriesOf(name, contents);
        CreateRoot();
        Directory.CreateDirectory(Layers);
        Directory.CreateDirectory(Names);
        Directory.CreateDirectory(Incoming);
        var image = new StoredImage(
            name.ToString(), digest.ToString(), sizeBytes, time.GetUtcNow(), directories, config.Program,
            isLoaded);
        var slots = directories.Select(_staged.Acquire).ToList();
        var parallel = new ParallelOptions
        {
            MaxDegreeOfParallelism = ParallelLayers,
            CancellationToken = cancellationToken,
        };
        var isComplete = false;
        try
        {
            // Retry if a concurrent `image prune` removed a layer.
            while (!(isComplete = TryCommit(image, slots)))
            {
                await Parallel.ForAsync(0, slots.Count, parallel,
                    (index, stop) => StageAsync(slots[index], contents[index], () => open(index, stop), stop));
            }

            return image;
        }
        finally
        {
            foreach (var slot in slots) _staged.Release(slot, retain: !isComplete && !isLoaded);
        }
    }

    /// <summary>
    /// Records that a pod uses an image, which protects its layers from removal. Returns false if layers are missing
    /// and the image must be added again.
    /// </summary>
    /// <param name="referenceFile">The layer reference file in the pod's directory.</param>
    public bool TryUse(StoredImage image, string referenceFile)
    {
        using var held = DirectoryFlock.Acquire(_root);
        if (!IsComplete(image)) return false;
        var known = File.Exists(referenceFile) ? File.ReadAllLines(referenceFile) : [];
        if (image.Layers.Except(known).Any()) File.WriteAllLines(referenceFile, known.Union(image.Layers));
        if (File.Exists(FileOf(image.Name))) RecordUse(image.Name);
        return true;
    }

    /// <summary>Removes the images that no pod on this node uses, and any orphaned layers.</summary>
    /// <param name="referenceFiles">See <see cref="TryUse"/>.</param>
    /// <returns>The names of the removed images.</returns>
    public IReadOnlyList<string> Prune(IEnumerable<string> referenceFiles) => Remove(referenceFiles, unused => unused);

    /// <summary>Removes the least recently used image that is unused and was pulled from a registry.</summary>
    /// <param name="referenceFiles">See <see cref="TryUse"/>.</param>
    /// <returns>Its name, or null if there is none.</returns>
    public string? PruneOldest(IEnumerable<string> referenceFiles) =>
        Remove(referenceFiles, unused => unused.Where(IsCollectable).OrderBy(LastUseOf).Take(1)).FirstOrDefault();

    /// <summary>Returns the pulled images that no pod uses, with the time since their last use.</summary>
    /// <param name="referenceFiles">See <see cref="TryUse"/>.</param>
    public List<(StoredImage Image, TimeSpan Age)> FindUnused(IEnumerable<string> referenceFiles)
    {
        RecordUses(referenceFiles);
        return [.. All().Where(IsCollectable).Select(image => (image, time.GetUtcNow() - LastUseOf(image)))];
    }

    /// <summary>Removes the named images that <see cref="FindUnused"/> would still return.</summary>
    /// <returns>The names of the removed images.</returns>
    public IReadOnlyList<string> Prune(IEnumerable<string> referenceFiles, IReadOnlyCollection<string> names) =>
        Remove(referenceFiles, unused => unused.Where(image => names.Contains(image.Name) && IsCollectable(image)));

    /// <summary>Updates the last-used time of the images that pods currently use.</summary>
    /// <param name="referenceFiles">See <see cref="TryUse"/>.</param>
    public void RecordUses(IEnumerable<string> referenceFiles) => Remove(referenceFiles, _ => []);

    private List<string> Remove(
        IEnumerable<string> referenceFiles, Func<IReadOnlyList<StoredImage>, IEnumerable<StoredImage>> choose)
    {
        if (!Directory.Exists(_root)) return [];
        List<string> removed = [], toDelete = [];
        using (DirectoryFlock.Acquire(_root))
        {
            var used = referenceFiles.SelectMany(File.ReadAllLines).ToHashSet();
            var isUsed = All().ToLookup(image => image.Layers.All(used.Contains));
            foreach (var image in isUsed[true]) RecordUse(image.Name);
            foreach (var image in choose([.. isUsed[false]]).ToList())
            {
                File.Delete(FileOf(image.Name));
                removed.Add(image.Name);
            }

            used.UnionWith(All().SelectMany(image => image.Layers));
            foreach (var layer in DirectoriesIn(Layers).Where(layer => !used.Contains(Path.GetFileName(layer))))
            {
                // Rename under the lock; the slow deletion happens after it is released.
                var trash = Path.Combine(Incoming, $"removed-{Guid.NewGuid():n}");
                Directory.CreateDirectory(Incoming);
                Directory.Move(layer, trash);
                toDelete.Add(trash);
            }
        }

        foreach (var directory in toDelete) RecursiveDelete.Delete(directory);
        return removed;
    }

    /// <summary>Keeps an agent that starts from deleting what this process stages, until it is disposed.</summary>
    public IDisposable ReserveStaging()
    {
        CreateRoot();
        return DirectoryFlock.Use(_root);
    }

    /// <summary>
    /// Removes staging files left by a crash, unless the CLI is loading an image. Call only at agent startup, when no
    /// pull is in progress.
    /// </summary>
    public void CleanUpStaging()
    {
        if (!Directory.Exists(Incoming)) return;
        using var held = DirectoryFlock.TryAcquireUnused(_root);
        if (held is not null) RecursiveDelete.Delete(Incoming);
    }

    /// <summary>Returns the layers' directory names, from the lowest to the highest.</summary>
    private static ImmutableArray<string> DirectoriesOf(ImageReference name, ImmutableArray<ContentDigest> layers)
    {
        var directories = ImmutableArray.CreateBuilder<string>(layers.Length);

        // A stored layer is not downloaded, so any image could claim it by its digest. Each namespace of the cluster's
        // registry therefore has its own chain, under names that no other image can produce.
        var isPrivate = name.Registry == ImageTag.RegistryHost;
        ContentDigest? below = null;
        if (isPrivate) below = ContentDigest.Of(Encoding.UTF8.GetBytes($"namespace {name.Repository.Split('/')[0]}"));
        foreach (var layer in layers)
        {
            below = ContentDigest.Chain(below, layer);
            directories.Add((isPrivate ? "n" : "") + below.Value.Hex[..DirectoryNameLength]);
        }

        return directories.MoveToImmutable();
    }

    // The order of the checks matters: a staged layer is moved into the store before its slot is cleared.
    private bool IsMissing(StagedLayers.Slot slot) =>
        slot.Content is null && !Directory.Exists(Path.Combine(Layers, slot.Layer));

    private async ValueTask StageAsync(
        StagedLayers.Slot slot, ContentDigest expected, Func<Task<Stream>> open, CancellationToken cancellationToken)
    {
        await slot.Gate.WaitAsync(cancellationToken);
        var directory = Path.Combine(Incoming, $"{slot.Layer}-{Guid.NewGuid():n}");
        try
        {
            if (!IsMissing(slot)) return;
            await using var packed = await open();
            slot.Content = new(directory, Unpack(packed, directory, expected));
        }
        catch
        {
            RecursiveDelete.Delete(directory);
            throw;
        }
        finally
        {
            slot.Gate.Release();
        }
    }

    private static IReadOnlyCollection<string> Unpack(Stream packed, string directory, ContentDigest expected)
    {
        using var content = new LayerContent(packed);
        using var writer = new LayerWriter(directory);
        writer.Write(new LayerReader(new BufferedStream(content, 1 << 16)));
        var found = ContentDigest.Of(content.Finish());
        return found == expected ? writer.ImplicitDirectories
            : throw new InvalidDataException($"layer {expected} is corrupt: its content has digest {found}");
    }

    /// <summary>
    /// Moves staged layers into the store and writes the name file. Returns false if a layer is missing.
    /// </summary>
    private bool TryCommit(StoredImage image, List<StagedLayers.Slot> slots)
    {
        string PathOf(int index) => Path.Combine(Layers, image.Layers[index]);
        using var held = DirectoryFlock.Acquire(_root);
        var unpacked = slots.Select(slot => slot.Content).ToArray();
        var isStored = image.Layers.Select(layer => Directory.Exists(Path.Combine(Layers, layer))).ToList();
        if (Enumerable.Range(0, unpacked.Length).Any(index => !isStored[index] && unpacked[index] is null))
        {
            return false;
        }

        // Go bottom-up: an implicit directory can inherit its owner through several layers.
        for (var index = 0; index < unpacked.Length; index++)
        {
            if (isStored[index]) continue;
            var below = Enumerable.Range(0, index).Reverse().Select(
                lower => isStored[lower] ? PathOf(lower) : unpacked[lower]!.DirectoryPath);
            InheritOwnership(unpacked[index]!, below);
        }

        // Sync before publishing the layers. Otherwise a power loss could leave empty files in them.
        if (isStored.Contains(false)) FileSyscalls.SyncFileSystemOf(_root);
        for (var index = 0; index < unpacked.Length; index++)
        {
            // An image can contain the same layer twice.
            if (isStored[index] || Directory.Exists(PathOf(index))) continue;
            Directory.Move(unpacked[index]!.DirectoryPath, PathOf(index));
            slots[index].Content = null;
        }

        AtomicFile.Write(FileOf(image.Name), JsonSerializer.SerializeToUtf8Bytes(image, ImageJson.Default.StoredImage),
            AtomicFile.WorldReadable, Durability.PowerLoss);
        RecordUse(image.Name);
        return true;
    }

    private static void InheritOwnership(StagedLayer part, IEnumerable<string> below)
    {
        if (part.ImplicitDirectories.Count == 0) return;
        using var writer = new LayerWriter(part.DirectoryPath);
        foreach (var directory in part.ImplicitDirectories)
        {
            var owner = below.Select(layer => UnpackedLayer.OwnerOf(layer, directory))
                .FirstOrDefault(found => found is not null);
            if (owner is var (user, group, mode)) writer.SetOwnerAndMode(directory, user, group, mode);
        }
    }

    private static IEnumerable<string> DirectoriesIn(string path) =>
        Directory.Exists(path) ? Directory.EnumerateDirectories(path) : [];

    private static StoredImage? Load(string file)
    {
        try
        {
            return ImageJson.Read(File.ReadAllBytes(file), ImageJson.Default.StoredImage, "metadata");
        }
        catch (Exception exception) when (exception is IOException or InvalidDataException)
        {
            // Missing, or truncated by a crash. The image is pulled again.
            return null;
        }
    }

    private bool IsCollectable(StoredImage image) =>
        !image.IsLoaded && LastUseOf(image) <= time.GetUtcNow() - MinimumAge;

    // The mtime of the name file is the image's last-used time.
    private DateTimeOffset LastUseOf(StoredImage image) => File.GetLastWriteTimeUtc(FileOf(image.Name));

    private void RecordUse(string name) => File.SetLastWriteTimeUtc(FileOf(name), time.GetUtcNow().UtcDateTime);

    private string FileOf(string name) =>
        Path.Combine(Names, string.Create(CultureInfo.InvariantCulture,
            $"{ContentDigest.Of(Encoding.UTF8.GetBytes(name)).Hex}.json"));
}
