namespace ControlPlane.Agent.Linux;

/// <param name="Source">On the machine, absolute.</param>
/// <param name="Target">As the program sees it, absolute.</param>
/// <param name="Volume">A folder above <paramref name="Source"/> into which containers write, so that links below it
/// must not be followed. Null: there is none.</param>
internal sealed record BindMount(string Source, string Target, bool IsReadOnly, string? Volume = null)
{
    public MountPropagation Propagation { get; init; }
}

/// <summary>Which side sees the mounts that the other makes below a volume later. The values are CRI's.</summary>
internal enum MountPropagation
{
    /// <summary><c>rprivate</c>.</summary>
    None,

    /// <summary><c>rslave</c>.</summary>
    HostToContainer,

    /// <summary><c>rshared</c>.</summary>
    Bidirectional,
}
