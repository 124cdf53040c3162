using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.Json;
using ControlPlane.Agent.Layers;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Images;

/// <summary>
/// The node's local image store. Images share the directories of common layers.
/// <code>
/// &lt;data&gt;/images/names/&lt;sha256 of the name&gt;.json   one name of an image (StoredImage)
/// &lt;data&gt;/images/layers/&lt;16 hex digits&gt;/           an unpacked layer, named by its ChainID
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

    private const int FolderNameLength = 16;

    // The kubelet's minimum age for garbage collection: a freshly pulled image is about to be used.
    private static readonly TimeSpan UnusedMin = TimeSpan.FromMinutes(2);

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
    public bool UseMemoryOnOverlay()
    {
        if (!IsOn(Path.GetDirectoryName(_root)!, "overlay")) return false;
        Directory.CreateDirectory(_root);
        if (IsOn(_root, "overlay") && All().Count == 0) MemoryFolders.Make(_root, null);
        return true;
    }

    /// <summary>Discards all images if the store is on tmpfs.</summary>
    public void DropMemory()
    {
        if (IsOn(_root, "tmpfs")) MemoryFolders.Drop(_root);
    }

    private static bool IsOn(string folder, string fileSystem) =>
        new DriveInfo(folder).DriveFormat.StartsWith(fileSystem, StringComparison.Ordinal);

    /// <summary>
    /// Returns the image with this name, or null. A digest reference also matches an image pulled by tag.
    /// </summary>
    public StoredImage? Find(ImageReference name) => Load(FileOf(name.ToString()))
        ?? (name.Digest is null ? null : All().FirstOrDefault(image => image.Id == $"{name with { Tag = null }}"));

    /// <summary>Returns the indexes of the image's layers that need to be downloaded.</summary>
    public IReadOnlyList<int> MissingLayers(ImageConfig config)
    {
        var slots = FoldersOf([.. config.Layers]).Select(_staged.Acquire).ToList();
        var missing = Enumerable.Range(0, slots.Count).Where(index => IsMissing(slots[index])).ToList();
        foreach (var slot in slots) _staged.Release(slot, retain: true);
        return missing;
    }

    /// <summary>Creates a file in the staging directory that is deleted on close.</summary>
    public FileStream CreateTemporaryFile()
    {
        Directory.CreateDirectory(Incoming);
        return new(Path.Combine(Incoming, $"{Guid.NewGuid():n}"), FileMode.CreateNew, FileAccess.ReadWrite,
            FileShare.None, 1, FileOptions.DeleteOnClose);
    }

    /// <summary>Returns whether all layers of an image are present.</summary>
    public bool IsWhole(StoredImage image) =>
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
        var folders = FoldersOf(contents);
        Directory.CreateDirectory(Layers);
        Directory.CreateDirectory(Names);
        Directory.CreateDirectory(Incoming);
        var image = new StoredImage(
            name.ToString(), digest.ToString(), sizeBytes, time.GetUtcNow(), folders, config.Program,
            isLoaded);
        var slots = folders.Select(_staged.Acquire).ToList();
        var parallel = new ParallelOptions
        {
            MaxDegreeOfParallelism = ParallelLayers,
            CancellationToken = cancellationToken,
        };
        var isComplete = false;
        try
        {
            // Retry if a concurrent `image prune` removed a layer.
            while (!(isComplete = TryKeep(image, slots)))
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
    /// <param name="note">The layer reference file in the pod's directory.</param>
    public bool TryUse(StoredImage image, string note)
    {
        using var held = FolderLock.Take(_root);
        if (!IsWhole(image)) return false;
        var known = File.Exists(note) ? File.ReadAllLines(note) : [];
        if (image.Layers.Except(known).Any()) File.WriteAllLines(note, known.Union(image.Layers));
        if (File.Exists(FileOf(image.Name))) NoteUse(image.Name);
        return true;
    }

    /// <summary>Removes the images that no pod on this node uses, and any orphaned layers.</summary>
    /// <param name="notes">See <see cref="TryUse"/>.</param>
    /// <returns>The names of the removed images.</returns>
    public IReadOnlyList<string> Prune(IEnumerable<string> notes) => Remove(notes, unused => unused);

    /// <summary>Removes the least recently used image that is unused and was pulled from a registry.</summary>
    /// <param name="notes">See <see cref="TryUse"/>.</param>
    /// <returns>Its name, or null if there is none.</returns>
    public string? PruneOldest(IEnumerable<string> notes) => Remove(notes, unused =>
    {
        var latest = time.GetUtcNow() - UnusedMin;
        return unused.Where(image => !image.IsLoaded && LastUseOf(image) <= latest).OrderBy(LastUseOf).Take(1);
    }).FirstOrDefault();

    /// <summary>Updates the last-used time of the images that pods currently use.</summary>
    /// <param name="notes">See <see cref="TryUse"/>.</param>
    public void NoteUses(IEnumerable<string> notes) => Remove(notes, _ => []);

    private List<string> Remove(
        IEnumerable<string> notes, Func<IReadOnlyList<StoredImage>, IEnumerable<StoredImage>> choose)
    {
        if (!Directory.Exists(_root)) return [];
        List<string> removed = [], doomed = [];
        using (FolderLock.Take(_root))
        {
            var used = notes.SelectMany(File.ReadAllLines).ToHashSet();
            var isUsed = All().ToLookup(image => image.Layers.All(used.Contains));
            foreach (var image in isUsed[true]) NoteUse(image.Name);
            foreach (var image in choose([.. isUsed[false]]).ToList())
            {
                File.Delete(FileOf(image.Name));
                removed.Add(image.Name);
            }

            used.UnionWith(All().SelectMany(image => image.Layers));
            foreach (var layer in FoldersIn(Layers).Where(layer => !used.Contains(Path.GetFileName(layer))))
            {
                // Rename under the lock; the slow deletion happens after it is released.
                var place = Path.Combine(Incoming, $"removed-{Guid.NewGuid():n}");
                Directory.CreateDirectory(Incoming);
                Directory.Move(layer, place);
                doomed.Add(place);
            }
        }

        foreach (var folder in doomed) FolderRemoval.Delete(folder);
        return removed;
    }

    /// <summary>
    /// Removes staging files left by a crash. Call only at agent startup, when no pull is in progress.
    /// </summary>
    public void Tidy()
    {
        if (Directory.Exists(Incoming)) FolderRemoval.Delete(Incoming);
    }

    /// <summary>Returns the layers' directory names, from the lowest to the highest.</summary>
    internal static ImmutableArray<string> FoldersOf(ImmutableArray<ContentDigest> layers)
    {
        var folders = ImmutableArray.CreateBuilder<string>(layers.Length);
        ContentDigest? below = null;
        foreach (var layer in layers)
        {
            below = ContentDigest.Chain(below, layer);
            folders.Add(below.Value.Hex[..FolderNameLength]);
        }

        return folders.MoveToImmutable();
    }

    // The order of the checks matters: a staged layer is moved into the store before its slot is cleared.
    private bool IsMissing(StagedLayers.Slot slot) =>
        slot.Content is null && !Directory.Exists(Path.Combine(Layers, slot.Layer));

    private async ValueTask StageAsync(
        StagedLayers.Slot slot, ContentDigest expected, Func<Task<Stream>> open, CancellationToken cancellationToken)
    {
        await slot.Gate.WaitAsync(cancellationToken);
        var folder = Path.Combine(Incoming, $"{slot.Layer}-{Guid.NewGuid():n}");
        try
        {
            if (!IsMissing(slot)) return;
            await using var packed = await open();
            slot.Content = new(folder, Unpack(packed, folder, expected));
        }
        catch
        {
            FolderRemoval.Delete(folder);
            throw;
        }
        finally
        {
            slot.Gate.Release();
        }
    }

    private static IReadOnlyCollection<string> Unpack(Stream packed, string folder, ContentDigest expected)
    {
        using var content = new LayerContent(packed);
        using var writer = new LayerWriter(folder);
        writer.Write(new LayerReader(new BufferedStream(content, 1 << 16)));
        var found = ContentDigest.Of(content.Finish());
        return found == expected ? writer.Undescribed
            : throw new InvalidDataException($"layer {expected} is corrupt: its content has digest {found}");
    }

    /// <summary>
    /// Moves staged layers into the store and writes the name file. Returns false if a layer is missing.
    /// </summary>
    private bool TryKeep(StoredImage image, List<StagedLayers.Slot> slots)
    {
        string PlaceOf(int index) => Path.Combine(Layers, image.Layers[index]);
        using var held = FolderLock.Take(_root);
        var unpacked = slots.Select(slot => slot.Content).ToArray();
        var isHere = image.Layers.Select(layer => Directory.Exists(Path.Combine(Layers, layer))).ToList();
        if (Enumerable.Range(0, unpacked.Length).Any(index => !isHere[index] && unpacked[index] is null)) return false;

        // Go bottom-up: an implicit directory can inherit its owner through several layers.
        for (var index = 0; index < unpacked.Length; index++)
        {
            if (isHere[index]) continue;
            var below = Enumerable.Range(0, index).Reverse().Select(
                lower => isHere[lower] ? PlaceOf(lower) : unpacked[lower]!.Folder);
            AdoptFromBelow(unpacked[index]!, below);
        }

        // Sync before publishing the layers. Otherwise a power loss could leave empty files in them.
        if (isHere.Contains(false)) FileCalls.SyncDisk(_root);
        for (var index = 0; index < unpacked.Length; index++)
        {
            // An image can contain the same layer twice.
            if (isHere[index] || Directory.Exists(PlaceOf(index))) continue;
            Directory.Move(unpacked[index]!.Folder, PlaceOf(index));
            slots[index].Content = null;
        }

        var file = FileOf(image.Name);
        File.WriteAllBytes(file + ".new", JsonSerializer.SerializeToUtf8Bytes(image, ImageJson.Default.StoredImage));
        File.Move(file + ".new", file, overwrite: true);
        NoteUse(image.Name);
        return true;
    }

    private static void AdoptFromBelow(StagedLayer part, IEnumerable<string> below)
    {
        if (part.Undescribed.Count == 0) return;
        using var writer = new LayerWriter(part.Folder);
        foreach (var folder in part.Undescribed)
        {
            var owner = below.Select(layer => UnpackedLayer.OwnerOf(layer, folder))
                .FirstOrDefault(found => found is not null);
            if (owner is var (user, group, mode)) writer.Adopt(folder, user, group, mode);
        }
    }

    private static IEnumerable<string> FoldersIn(string path) =>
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

    // The mtime of the name file is the image's last-used time.
    private DateTimeOffset LastUseOf(StoredImage image) => File.GetLastWriteTimeUtc(FileOf(image.Name));

    private void NoteUse(string name) => File.SetLastWriteTimeUtc(FileOf(name), time.GetUtcNow().UtcDateTime);

    private string FileOf(string name) =>
        Path.Combine(Names, string.Create(CultureInfo.InvariantCulture,
            $"{ContentDigest.Of(Encoding.UTF8.GetBytes(name)).Hex}.json"));
}
