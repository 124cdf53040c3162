using ControlPlane.Agent.Linux;
using ControlPlane.Images.Layers;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>An entry that waits for its turn in the archive.</summary>
/// <param name="Copy">The file with the content of a regular file.</param>
/// <param name="IsSettled">See <see cref="AmendableArchive.Add"/>.</param>
internal sealed record StagedEntry(
    LayerEntry Header, EntryVersion Version, bool IsSettled, bool HasLinks, string? Copy, long AllocatedBytes)
{
    /// <summary>Whether the last update has found it longer, and otherwise the same.</summary>
    public bool IsAppendOnly { get; init; }
}

/// <summary>Copies of the entries that change during one backup, in a directory beside the volumes.</summary>
/// <param name="root">The directory of the volumes.</param>
internal sealed class StagingArea(string root) : IDisposable
{
    private const string Prefix = ".staging-";

    // A smaller file is compared whole, which also notices a change that is undone later.
    private const long AppendedBytesMin = 256 << 20;
    private const int AppendedCountMax = 64;

    private readonly List<AppendedFile> _appended = [];
    private readonly string _directory = Path.Combine(root, $"{Prefix}{Guid.NewGuid():n}");
    private readonly Dictionary<string, StagedEntry> _byPath = [];
    private long _fileCount;
    private long _usedBytes;
    private long _reservedBytes;

    public StagingBudget Budget { get; init; } = StagingBudget.Shared;

    public string Root => root;

    /// <summary>Deletes what the backups of an agent that was killed have left.</summary>
    public static void CleanUp(string root)
    {
        if (!Directory.Exists(root)) return;
        foreach (var directory in Directory.GetDirectories(root, $"{Prefix}*")) RecursiveDelete.Delete(directory);
    }

    public StagedEntry? Find(string path) => _byPath.GetValueOrDefault(path);

    public bool Has(VolumeEntry entry) =>
        Find(entry.Path) is { IsSettled: true } staged && staged.Version == entry.Version;

    /// <summary>Reserves the space for the entry's next <see cref="Update"/>.</summary>
    public bool TryReserve(VolumeEntry entry)
    {
        if (!entry.IsFile) return true;
        var neededBytes = _usedBytes - (Find(entry.Path)?.AllocatedBytes ?? 0) + entry.Status.AllocatedBytes;
        if (neededBytes <= _reservedBytes) return true;
        if (!Budget.TryReserve(root, neededBytes - _reservedBytes)) return false;
        _reservedBytes = neededBytes;
        return true;
    }

    /// <summary>Creates or updates an entry's copy, and writes only the blocks that differ.</summary>
    /// <param name="mayContinue">See <see cref="StagedFile.TryUpdate"/>.</param>
    /// <param name="isPaused">Whether comparisons may be left to <see cref="FindRewritten"/>.</param>
    public void Update(VolumeEntry entry, LayerEntry header, SafeFileHandle? content, bool isSettled,
        Func<bool> mayContinue, bool isPaused = false)
    {
        if (content is null)
        {
            Remove(entry.Path);
            _byPath[entry.Path] = new StagedEntry(header, entry.Version, isSettled, false, null, 0);
            return;
        }

        var earlier = Find(entry.Path);
        if (_fileCount == 0) Directory.CreateDirectory(_directory);
        var copy = earlier?.Copy ?? Path.Combine(_directory, $"{_fileCount++}");
        using var file = new StagedFile(content, File.OpenHandle(copy, FileMode.OpenOrCreate, FileAccess.ReadWrite));
        var earlierBytes = earlier?.Header.SizeBytes ?? 0;
        var onlyAppends = isPaused && earlier is { IsAppendOnly: true } && _appended.Count < AppendedCountMax
            && earlierBytes >= AppendedBytesMin && header.SizeBytes >= earlierBytes;
        if (onlyAppends)
        {
            var reopened = FileSyscalls.Open($"/proc/self/fd/{content.DangerousGetHandle()}", Native.OpenReadOnly);
            _appended.Add(new AppendedFile(entry.Path, VolumeArchiver.Own(reopened, entry.Path), copy, earlierBytes));
        }

        var isWhole = file.TryUpdate(mayContinue, onlyAppends);
        var sizeBytes = RandomAccess.GetLength(file.Copy);
        var allocatedBytes = FileSyscalls.StatusOf((int)file.Copy.DangerousGetHandle(), "")?.AllocatedBytes ?? 0;
        _usedBytes += allocatedBytes - (earlier?.AllocatedBytes ?? 0);
        SetReservation(_usedBytes);
        _byPath[entry.Path] = new StagedEntry(header with { SizeBytes = sizeBytes }, entry.Version,
            isSettled && isWhole, entry.Status.LinkCount > 1, copy, allocatedBytes)
        {
            IsAppendOnly = earlierBytes > 0 && sizeBytes > earlierBytes && !file.IsRewritten,
        };
    }

    /// <summary>After the pause, returns a file that was wrongly taken to be only appended to, or null.</summary>
    public string? FindRewritten(Action onProgress) => _appended.Find(file => !file.HasSameStart(onProgress))?.Path;

    public void Remove(string path)
    {
        if (!_byPath.Remove(path, out var staged) || staged.Copy is null) return;
        File.Delete(staged.Copy);
        _usedBytes -= staged.AllocatedBytes;
        SetReservation(_usedBytes);
    }

    public void RemoveOthers(Dictionary<string, bool> remaining)
    {
        foreach (var path in _byPath.Keys.Where(path => !remaining.ContainsKey(path)).ToList()) Remove(path);
    }

    /// <summary>Returns the entries, each directory before its own.</summary>
    public List<StagedEntry> List() => [.. _byPath.Values.OrderBy(one => one.Header.Name, StringComparer.Ordinal)];

    public void Dispose()
    {
        foreach (var file in _appended) file.Dispose();
        try
        {
            RecursiveDelete.Delete(_directory);
        }
        finally
        {
            SetReservation(0);
        }
    }

    private void SetReservation(long bytes)
    {
        Budget.Adjust(bytes - _reservedBytes);
        _reservedBytes = bytes;
    }
}
