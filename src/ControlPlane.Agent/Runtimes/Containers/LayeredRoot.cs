using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>Looks up paths in an image as its container will see them through overlayfs: across layers, with
/// whiteouts and opaque directories, and with symlinks resolved inside the root.</summary>
/// <param name="layers">The layers' directories, from the highest to the lowest.</param>
internal sealed class LayeredRoot(IReadOnlyList<string> layers)
{
    // The kernel's limit for one lookup.
    private const int SymlinksMax = 40;

    /// <summary>Returns the path with all symlinks resolved. It need not exist.</summary>
    /// <param name="mounts">Resolved mount points. They hide the image's symlinks below them.</param>
    public string Resolve(string path, IReadOnlyCollection<string> mounts) => Find(path, mounts).Path;

    /// <summary>Returns the host's directories that make up a directory of the image, highest first.</summary>
    public List<string> DirectoriesOf(string path)
    {
        var found = Find(path, []);
        return [.. found.Layers.Select(layer => layer + found.Path).Where(Directory.Exists)];
    }

    /// <summary>Returns the content of a regular file, or null if the image has none at this path.</summary>
    public string? ReadText(string path) => Find(path, []) is { Layers: [var layer, ..] } found
        ? UnpackedLayer.ReadText(layer, FileSyscalls.NameOf(found.Path)) : null;

    /// <summary>
    /// Returns a directory and the directories, regular files and symlinks below it, parents first, each with its path
    /// on the host. Returns nothing if the image has no directory at this path.
    /// </summary>
    public IEnumerable<(string RelativePath, string HostPath, int Type)> Walk(string path)
    {
        var top = Find(path, []);
        var pending = new Stack<Entry>([top]);
        while (pending.TryPop(out var entry))
        {
            // A whiteout or a special file.
            if (entry is { Layers: [], LinkTarget: null }) continue;
            var layer = entry.LinkLayer ?? entry.Layers[0];
            var type = FileSyscalls.StatusOf(layer + entry.Path)?.Type ?? 0;
            if (ReferenceEquals(entry, top) && type != FileStatus.DirectoryType) yield break;
            yield return (entry.Path[top.Path.Length..], layer + entry.Path, type);
            if (type != FileStatus.DirectoryType) continue;
            var names = entry.Layers.SelectMany(one => Directory.EnumerateFileSystemEntries(one + entry.Path));
            foreach (var name in names.Select(Path.GetFileName).Distinct()) pending.Push(Child(entry, name!));
        }
    }

    private Entry Find(string path, IReadOnlyCollection<string> mounts)
    {
        var walked = new Stack<Entry>([new Entry("/", layers)]);
        var rest = new Stack<string>(Enumerable.Reverse(path.Split('/')));
        for (var symlinks = 0; rest.TryPop(out var name);)
        {
            if (name is "" or "." or "..")
            {
                if (name == ".." && walked.Count > 1) walked.Pop();
                continue;
            }

            var entry = Child(walked.Peek(), name);
            if (entry.LinkTarget is not { } target)
            {
                walked.Push(mounts.Contains(entry.Path) ? entry with { Layers = [] } : entry);
                continue;
            }

            // The kernel will report the loop.
            if (++symlinks > SymlinksMax) return new(path, []);
            while (target.StartsWith('/') && walked.Count > 1) walked.Pop();
            foreach (var part in Enumerable.Reverse(target.Split('/'))) rest.Push(part);
        }

        return walked.Peek();
    }

    // The parent is a real directory in each of its layers, so no lookup follows a symlink out of one.
    private static Entry Child(Entry parent, string name)
    {
        var path = Path.Combine(parent.Path, name);
        var merged = new List<string>();
        foreach (var layer in parent.Layers)
        {
            if (FileSyscalls.StatusOf(layer + path) is not { Type: var type }) continue;
            if (type == FileStatus.DirectoryType)
            {
                merged.Add(layer);
                var opaque = LayerPrivileges.IsRootless ? "user.overlay.opaque" : "trusted.overlay.opaque";
                if (FileSyscalls.GetAttribute(layer + path, opaque) == "y") break;
                continue;
            }

            if (merged.Count > 0) break;
            if (type == FileStatus.SymlinkType) return new(path, [], new FileInfo(layer + path).LinkTarget, layer);

            // A whiteout is a character device.
            return new(path, type == FileStatus.RegularType ? [layer] : []);
        }

        return new(path, merged);
    }

    /// <param name="Layers">The layers that contribute to the entry. Empty if it does not exist.</param>
    /// <param name="LinkLayer">The layer of a symlink.</param>
    private sealed record Entry(
        string Path, IReadOnlyList<string> Layers, string? LinkTarget = null, string? LinkLayer = null);
}
