using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Logs;

/// <summary>Creates, lists and recycles segment files.</summary>
internal sealed class SegmentFiles(IStorageDirectory directory, LogOptions options)
{
    private readonly List<string> _spares = [];
    private ulong _recyclesFrom;

    public SegmentReserve Reserve { get; } = new(directory, options);

    /// <summary>
    /// Returns the existing segment numbers in ascending order. Deletes incomplete segments and collects the spares.
    /// </summary>
    public IReadOnlyList<ulong> Find()
    {
        var sequences = new List<ulong>();
        foreach (var name in directory.List())
        {
            if (SegmentNames.TryParse(name, out var sequence)) sequences.Add(sequence);
            else if (SegmentNames.IsSpare(name)) _spares.Add(name);
            else if (name == SegmentNames.Temporary) directory.Delete(name);
        }

        sequences.Sort();
        _spares.Sort(StringComparer.Ordinal);
        return sequences;
    }

    /// <summary>Creates a segment, which gets its final name only once it is complete and durable.</summary>
    /// <param name="sizeMin">The minimum file size in bytes.</param>
    /// <param name="failure">Creates the exception for a failure that leaves the directory in an unknown state.</param>
    /// <exception cref="StorageFullException">The segment could not be created. Nothing has changed.</exception>
    public Segment Create(SegmentHeader header, long sizeMin, Func<IOException, Exception>? failure = null)
    {
        string? spare = null;
        if (_spares.Count > 0)
        {
            // The spare's old records are harmless, because their positions do not match.
            spare = _spares[^1];
            _spares.RemoveAt(_spares.Count - 1);
        }

        try
        {
            var segment = CreateFrom(spare, header, Math.Max(options.SegmentBytes, sizeMin), failure);
            RefillReserve();
            return segment;
        }
        catch (StorageFullException)
        {
            if (Reserve.Acquire(sizeMin) is not { } reserved) throw;
            return CreateFrom(reserved, header, options.ReserveSegmentBytes, failure);
        }
    }

    public void RefillReserve()
    {
        if (!Reserve.TryRefill()) Discard(SegmentNames.Temporary);
    }

    /// <param name="existing">The file to reuse, or null.</param>
    private Segment CreateFrom(string? existing, SegmentHeader header, long size, Func<IOException, Exception>? failure)
    {
        var path = Path.Combine(directory.Path, SegmentNames.Of(header.Sequence));
        IStorageFile? file = null;
        var name = existing ?? SegmentNames.Temporary;
        try
        {
            file = existing is null ? directory.Create(name) : directory.Open(name);
            file.Allocate(size);
            var bytes = new byte[SegmentHeader.Size];
            header.Write(bytes);
            file.Write(0, bytes);
            file.Sync();
        }
        catch (IOException exception)
        {
            file?.Dispose();
            Discard(name);
            throw new StorageFullException($"create segment {path}", exception);
        }

        try
        {
            directory.Rename(name, SegmentNames.Of(header.Sequence));
            directory.Sync();
            return new Segment(file, path, header, file.Length);
        }
        catch (IOException exception)
        {
            file.Dispose();
            throw failure?.Invoke(exception) ?? new StorageFailedException($"create segment {path}", exception);
        }
    }

    /// <summary>
    /// Releases segments, oldest first. They become spares, because the WAL will need about as many before its next
    /// compaction. Spares that were unused since the last compaction are deleted.
    /// </summary>
    public void Free(IReadOnlyList<Segment> segments)
    {
        var sparesMax = Math.Min(options.SpareSegmentsMax, segments.Count + 1);
        foreach (var segment in segments)
        {
            segment.Dispose();
            var name = SegmentNames.Of(segment.Sequence);
            if (_spares.Count < sparesMax && segment.Capacity == options.SegmentBytes
                && segment.Sequence >= _recyclesFrom)
            {
                directory.Rename(name, SegmentNames.SpareOf(segment.Sequence));
                _spares.Add(SegmentNames.SpareOf(segment.Sequence));
            }
            else
            {
                directory.Delete(name);
            }
        }

        while (_spares.Count > sparesMax)
        {
            directory.Delete(_spares[0]);
            _spares.RemoveAt(0);
        }

        directory.Sync();
    }

    /// <summary>Deletes the spares. Segments before <paramref name="sequence"/> will not become spares.</summary>
    public void RecycleOnlyFrom(ulong sequence)
    {
        _recyclesFrom = sequence;
        foreach (var spare in _spares) directory.Delete(spare);
        _spares.Clear();
    }

    private void Discard(string name)
    {
        try
        {
            if (directory.Exists(name)) directory.Delete(name);
        }
        catch (IOException)
        {
            // The next open deletes the file. Report the original failure instead of this one.
            return;
        }
    }
}
