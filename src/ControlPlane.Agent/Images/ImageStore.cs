using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.Json;
using ControlPlane.Agent.Layers;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Images;

/// <summary>The images of this machine. Images that have layers in common share their folders.
/// <code>
/// &lt;data&gt;/images/names/&lt;sha256 of the name&gt;.json   one name of an image (StoredImage)
/// &lt;data&gt;/images/layers/&lt;16 hex digits&gt;/           an unpacked layer, named by itself and all below it
/// &lt;data&gt;/images/incoming/                         layers on their way
/// &lt;data&gt;/pods/&lt;uid&gt;/layers                        the layers that a pod's containers use, one a line
/// </code>
/// The command line works on it beside a running agent: a process that adds or removes layers holds the lock.</summary>
/// <param name="data">The agent's folder.</param>
internal sealed class ImageStore(string data, TimeProvider time)
{
    // More would only wait for the disk.
    private const int ParallelLayers = 3;

    private const int FolderNameLength = 16;

    // As a kubelet: an image that was just pulled is about to be used.
    private static readonly TimeSpan UnusedMin = TimeSpan.FromMinutes(2);

    private readonly string _root = Path.Combine(Path.GetFullPath(data), "images");
    private readonly StagedLayers _staged = new(time);

    /// <summary>The folder of all layers.</summary>
    public string Layers => Path.Combine(_root, "layers");

    /// <summary>A folder for files on their way to a layer. It lies on the layers' disk.</summary>
    public string Incoming => Path.Combine(_root, "incoming");

    private string Names => Path.Combine(_root, "names");

    /// <summary>Moves a store that is still empty into memory if it lies on overlayfs, which cannot hold the marks by
    /// which a layer deletes files.</summary>
    /// <returns>Whether the agent's folder lies on overlayfs.</returns>
    /// <exception cref="IOException">The agent may not mount.</exception>
    public bool UseMemoryOnOverlay()
    {
        if (!IsOn(Path.GetDirectoryName(_root)!, "overlay")) return false;
        Directory.CreateDirectory(_root);
        if (IsOn(_root, "overlay") && All().Count == 0) MemoryFolders.Make(_root, null);
        return true;
    }

    /// <summary>Forgets all images, if they lie in memory.</summary>
    public void DropMemory()
    {
        if (IsOn(_root, "tmpfs")) MemoryFolders.Drop(_root);
    }

    private static bool IsOn(string folder, string fileSystem) =>
        new DriveInfo(folder).DriveFormat.StartsWith(fileSystem, StringComparison.Ordinal);

    /// <summary>The image of a name, or null. A name with a digest also finds what was pulled by a tag.</summary>
    public StoredImage? Find(ImageReference name) => Load(FileOf(name.ToString()))
        ?? (name.Digest is null ? null : All().FirstOrDefault(image => image.Id == $"{name with { Tag = null }}"));

    /// <summary>The indexes of an image's layers that would have to be downloaded.</summary>
    public IReadOnlyList<int> MissingLayers(ImageConfig config)
    {
        var slots = FoldersOf([.. config.Layers]).Select(_staged.Acquire).ToList();
        var missing = Enumerable.Range(0, slots.Count).Where(index => IsMissing(slots[index])).ToList();
        foreach (var slot in slots) _staged.Release(slot, retain: true);
        return missing;
    }

    /// <summary>A file on the layers' disk that is deleted when it is closed.</summary>
    public FileStream CreateTemporaryFile()
    {
        Directory.CreateDirectory(Incoming);
        return new(Path.Combine(Incoming, $"{Guid.NewGuid():n}"), FileMode.CreateNew, FileAccess.ReadWrite,
            FileShare.None, 1, FileOptions.DeleteOnClose);
    }

    /// <summary>Whether all layers of an image are here.</summary>
    public bool IsWhole(StoredImage image) =>
        image.Layers.All(layer => Directory.Exists(Path.Combine(Layers, layer)));

    /// <summary>All names of all images, in the order of the alphabet.</summary>
    public IReadOnlyList<StoredImage> All() => !Directory.Exists(Names) ? [] :
        [.. Directory.EnumerateFiles(Names, "*.json").Select(Load).OfType<StoredImage>()
            .OrderBy(image => image.Name, StringComparer.Ordinal)];

    /// <summary>Adds an image. Layers that are here already are not opened, nor are those that a concurrent call or a
    /// recent failed pull has unpacked.</summary>
    /// <param name="name">A name that another image had goes over to this one.</param>
    /// <param name="digest">The identity of the image.</param>
    /// <param name="open">Opens a layer by its index, packed or not. The caller's stream must be able to go
    /// back.</param>
    /// <param name="isLoaded">See <see cref="StoredImage"/>.</param>
    /// <exception cref="InvalidDataException">The image is damaged.</exception>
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
            // Again when `image prune` took a layer away meanwhile.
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

    /// <summary>Notes that a pod uses an image, so that its layers stay. False: they are gone, and the image must be
    /// added anew.</summary>
    /// <param name="note">A file in the pod's folder.</param>
    public bool TryUse(StoredImage image, string note)
    {
        using var held = FolderLock.Take(_root);
        if (!IsWhole(image)) return false;
        var known = File.Exists(note) ? File.ReadAllLines(note) : [];
        if (image.Layers.Except(known).Any()) File.WriteAllLines(note, known.Union(image.Layers));
        if (File.Exists(FileOf(image.Name))) NoteUse(image.Name);
        return true;
    }

    /// <summary>Removes the images that no pod of this machine uses, and what crashes left.</summary>
    /// <param name="notes">See <see cref="TryUse"/>.</param>
    /// <returns>The names that were removed.</returns>
    public IReadOnlyList<string> Prune(IEnumerable<string> notes) => Remove(notes, unused => unused);

    /// <summary>Removes the image that has been unused for the longest time, if a registry has it.</summary>
    /// <param name="notes">See <see cref="TryUse"/>.</param>
    /// <returns>Its name. Null: there is none.</returns>
    public string? PruneOldest(IEnumerable<string> notes) => Remove(notes, unused =>
    {
        var latest = time.GetUtcNow() - UnusedMin;
        return unused.Where(image => !image.IsLoaded && LastUseOf(image) <= latest).OrderBy(LastUseOf).Take(1);
    }).FirstOrDefault();

    /// <summary>Notes the time for the images that pods use now.</summary>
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
                // Out of the way in one step; the rest takes its time without the lock.
                var place = Path.Combine(Incoming, $"removed-{Guid.NewGuid():n}");
                Directory.CreateDirectory(Incoming);
                Directory.Move(layer, place);
                doomed.Add(place);
            }
        }

        foreach (var folder in doomed) FolderRemoval.Delete(folder);
        return removed;
    }

    /// <summary>Removes what a crash left on its way. For the agent at its start: nothing of its own is on its way
    /// then.</summary>
    public void Tidy()
    {
        if (Directory.Exists(Incoming)) FolderRemoval.Delete(Incoming);
    }

    /// <summary>The names of the layers' folders, from the lowest to the highest.</summary>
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

    // In this order: a staged layer is moved into the store first, and forgotten then.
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
            : throw new InvalidDataException($"layer {expected} unpacks to {found}: it is damaged");
    }

    /// <summary>Moves new layers to their places and writes the name. False: a layer is missing.</summary>
    private bool TryKeep(StoredImage image, List<StagedLayers.Slot> slots)
    {
        string PlaceOf(int index) => Path.Combine(Layers, image.Layers[index]);
        using var held = FolderLock.Take(_root);
        var unpacked = slots.Select(slot => slot.Content).ToArray();
        var isHere = image.Layers.Select(layer => Directory.Exists(Path.Combine(Layers, layer))).ToList();
        if (Enumerable.Range(0, unpacked.Length).Any(index => !isHere[index] && unpacked[index] is null)) return false;

        // From the lowest up: a folder may take its owner from one that took it from below.
        for (var index = 0; index < unpacked.Length; index++)
        {
            if (isHere[index]) continue;
            var below = Enumerable.Range(0, index).Reverse().Select(
                lower => isHere[lower] ? PlaceOf(lower) : unpacked[lower]!.Folder);
            AdoptFromBelow(unpacked[index]!, below);
        }

        // Before the layers count as whole: a power cut would leave empty files in them.
        if (isHere.Contains(false)) FileCalls.SyncDisk(_root);
        for (var index = 0; index < unpacked.Length; index++)
        {
            // An image may have one layer twice.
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
            return ImageJson.Read(File.ReadAllBytes(file), ImageJson.Default.StoredImage, "note");
        }
        catch (Exception exception) when (exception is IOException or InvalidDataException)
        {
            // Not there, or cut by a crash: then the image is fetched again.
            return null;
        }
    }

    // The time of the file with the image's name is when a pod last used it.
    private DateTimeOffset LastUseOf(StoredImage image) => File.GetLastWriteTimeUtc(FileOf(image.Name));

    private void NoteUse(string name) => File.SetLastWriteTimeUtc(FileOf(name), time.GetUtcNow().UtcDateTime);

    private string FileOf(string name) =>
        Path.Combine(Names, string.Create(CultureInfo.InvariantCulture,
            $"{ContentDigest.Of(Encoding.UTF8.GetBytes(name)).Hex}.json"));
}
