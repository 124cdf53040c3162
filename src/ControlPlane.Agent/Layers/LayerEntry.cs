namespace ControlPlane.Agent.Layers;

internal enum LayerEntryKind
{
    File,
    HardLink,
    SymbolicLink,
    CharacterDevice,
    BlockDevice,
    Folder,
    NamedPipe,
}

/// <summary>One entry of a layer's archive. Texts hold one byte a character (Latin-1), so that no name is changed on
/// the way.</summary>
internal sealed record LayerEntry(LayerEntryKind Kind, string Name)
{
    /// <summary>The target of a link.</summary>
    public string Target { get; init; } = "";

    /// <summary>The permissions, with setuid, setgid and sticky bit.</summary>
    public int Mode { get; init; }

    public long User { get; init; }

    public long Group { get; init; }

    /// <summary>The size of a file, with its holes; 0 for all but files.</summary>
    public long SizeBytes { get; init; }

    /// <summary>The parts of a sparse file that the content fills. Null: the content is the whole file.</summary>
    public IReadOnlyList<SparseSegment>? Segments { get; init; }

    /// <summary>Time of the last change, in seconds since 1970.</summary>
    public long Seconds { get; init; }

    public int Nanoseconds { get; init; }

    public long DeviceMajor { get; init; }

    public long DeviceMinor { get; init; }

    /// <summary>Extended attributes, such as a program's capabilities.</summary>
    public IReadOnlyList<KeyValuePair<string, byte[]>> Attributes { get; init; } = [];
}
