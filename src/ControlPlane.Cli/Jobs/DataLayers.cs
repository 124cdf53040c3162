using System.Text;
using ControlPlane.Builds.Recipes;
using ControlPlane.Images;
using ControlPlane.Images.Publishing;

namespace ControlPlane.Cli.Jobs;

/// <summary>
/// Gives the large groups of a directory's files layers of their own. As in rsync, files whose names, sizes and times
/// are unchanged are not read again.
/// </summary>
internal sealed class DataLayers(string directory, ImagePublisher publisher, ImageIndex index)
{
    private const int GroupBytesMin = 1 << 20, GroupsMax = 16;

    // A file that was written just now can change again within its timestamp.
    private static readonly TimeSpan TimestampResolution = TimeSpan.FromSeconds(2);

    // A project's build may read these.
    private static readonly HashSet<string> SourceExtensions =
        [".py", ".pyx", ".pxd", ".c", ".cc", ".cpp", ".h", ".hpp", ".cu", ".cuh", ".rs", ".toml", ".cfg", ".md"];

    private readonly List<Group> _groups = [];

    /// <summary>A line about the files that <see cref="Split"/> has taken, or null.</summary>
    public string? Summary => _groups.Sum(group => group.Paths.Count) switch
    {
        0 => null,
        1 => "Storing 1 large file in a layer of its own",
        var count => $"Storing {count} files in layers of their own",
    };

    /// <summary>Returns the paths that remain for the top layer.</summary>
    /// <param name="keepsSources">Whether source code must remain, however much it is.</param>
    public List<string> Split(List<string> paths, bool keepsSources)
    {
        var files = paths.Select(path => (Path: path, Info: new FileInfo(Path.Combine(directory, path))))
            .Where(file => file.Info.Exists && !file.Info.Attributes.HasFlag(FileAttributes.ReparsePoint))
            .Where(file => !keepsSources || !SourceExtensions.Contains(file.Info.Extension)).ToList();

        // By top-level directory and type. What is small there may be large across directories.
        var byDirectory = files.GroupBy(file => (file.Path[..(file.Path.IndexOf('/') + 1)], file.Info.Extension))
            .Select(group => group.ToList()).ToLookup(IsLarge);
        var byType = byDirectory[false].SelectMany(group => group).GroupBy(file => file.Info.Extension)
            .Select(group => group.ToList()).Where(IsLarge);
        var large = byDirectory[true].Concat(byType).OrderByDescending(SizeOf).ToList();
        var overflow = large.Skip(GroupsMax).SelectMany(group => group).ToList();
        _groups.AddRange(large.Take(GroupsMax).Append(overflow).Where(group => group.Count > 0).Select(GroupOf));
        return [.. paths.Except(_groups.SelectMany(group => group.Paths))];

        static long SizeOf(List<(string Path, FileInfo Info)> group) => group.Sum(file => file.Info.Length);

        static bool IsLarge(List<(string Path, FileInfo Info)> group) => SizeOf(group) >= GroupBytesMin;
    }

    /// <param name="findAsync">Returns an image of the jobs' repository by its digest, or null.</param>
    public async Task FindEarlierAsync(Func<string, Task<PreparedImage?>> findAsync)
    {
        foreach (var group in _groups)
        {
            if (index.Find(group.Key ?? "")?.Split(' ') is not [var image, var layer, var owner]) continue;
            if (ContentDigest.TryParse(layer) is not { } digest) continue;
            group.Layer = (await findAsync(image))?.FindLayer(digest);
            group.Owner = owner;
        }
    }

    public PreparedImage AddTo(PreparedImage image, CancellationToken stop)
    {
        foreach (var group in _groups)
        {
            if (group.Layer is null || group.Owner != $"{publisher.Owner}")
            {
                var packed = publisher.Pack(directory, DependencyStep.WithParents(group.Paths), stop);
                group.Layer = (packed.Blob, packed.DiffId);
                group.Owner = $"{publisher.Owner}";
            }

            image = image.With(group.Layer.Value.Blob, group.Layer.Value.DiffId, isHome: false);
        }

        return image;
    }

    /// <param name="image">The pushed image that has the layers.</param>
    public void Record(PreparedImage image)
    {
        foreach (var group in _groups.Where(one => one.Key is not null))
        {
            index.Add(group.Key!, $"{image.Digest} {group.Layer!.Value.Blob.Digest} {group.Owner}");
        }
    }

    private Group GroupOf(List<(string Path, FileInfo Info)> files)
    {
        var listing = new StringBuilder($"{Environment.MachineName}\0{directory}");
        foreach (var (path, info) in files)
        {
            var times = (info.LastWriteTimeUtc.Ticks, info.CreationTimeUtc.Ticks);
            listing.Append($"\0{path}\0{info.Length} {times} {(OperatingSystem.IsWindows() ? 0 : info.UnixFileMode)}");
        }

        var now = TimeProvider.System.GetUtcNow().UtcDateTime;
        var isSettled = files.TrueForAll(file => (now - file.Info.LastWriteTimeUtc).Duration() > TimestampResolution);
        return new([.. files.Select(file => file.Path)], isSettled ? ImageIndex.KeyOf("files", $"{listing}") : null);
    }

    private sealed record Group(List<string> Paths, string? Key)
    {
        public (BlobSource Blob, ContentDigest DiffId)? Layer { get; set; }

        public string? Owner { get; set; }
    }
}
