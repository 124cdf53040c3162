using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Logs;

/// <summary>
/// Allocated files that become segments on a full disk, one for each permission. They are renamed, because whatever
/// has filled the disk would take the space of a deleted file. Only <see cref="Permit"/> is thread-safe.
/// </summary>
internal sealed class SegmentReserve(IStorageDirectory directory, LogOptions options)
{
    private volatile bool _isPermitted;

    private IEnumerable<string> Names => Enumerable.Range(1, options.ReserveSegments).Select(one => $"reserve-{one}");

    public void Permit() => _isPermitted = true;

    /// <summary>Returns the name of a file to use, or null without a permission or a file of this size.</summary>
    public string? Acquire(long sizeMin)
    {
        if (!_isPermitted || sizeMin > options.ReserveSegmentBytes) return null;
        _isPermitted = false;
        return Names.FirstOrDefault(directory.Exists);
    }

    /// <summary>Withdraws the permission, and creates the missing files as far as there is space.</summary>
    /// <returns>False if an incomplete <see cref="SegmentNames.Temporary"/> may be left.</returns>
    public bool TryRefill()
    {
        _isPermitted = false;
        try
        {
            foreach (var name in Names.Where(name => !directory.Exists(name)))
            {
                using (var file = directory.Create(SegmentNames.Temporary)) file.Allocate(options.ReserveSegmentBytes);
                directory.Rename(SegmentNames.Temporary, name);
            }

            return true;
        }
        catch (IOException)
        {
            return false;
        }
    }
}
