namespace ControlPlane.Images.Layers;

internal enum LayerEntryKind
{
    File,
    HardLink,
    SymbolicLink,
    CharacterDevice,
    BlockDevice,
    Directory,
    NamedPipe,
}

/// <summary>
/// One entry of a layer's tar archive. Strings are Latin-1, one character per byte, so that any file name is preserved
/// exactly.
/// </summary>
internal sealed record LayerEntry(LayerEntryKind Kind, string Name)
{
    /// <summary>The target of a link.</summary>
    public string Target { get; init; } = "";

    /// <summary>The permissions, including the setuid, setgid and sticky bits.</summary>
    public int Mode { get; init; }

    public long User { get; init; }

    public long Group { get; init; }

    /// <summary>The file size, including holes. 0 for other entry types.</summary>
    public long SizeBytes { get; init; }

    /// <summary>The data segments of a sparse file, or null if the file is not sparse.</summary>
    public IReadOnlyList<SparseSegment>? Segments { get; init; }

    /// <summary>The modification time, in seconds since the Unix epoch.</summary>
    public long Seconds { get; init; }

    public int Nanoseconds { get; init; }

    public long DeviceMajor { get; init; }

    public long DeviceMinor { get; init; }

    /// <summary>Extended attributes, such as file capabilities.</summary>
    public IReadOnlyList<KeyValuePair<string, byte[]>> Attributes { get; init; } = [];
}
