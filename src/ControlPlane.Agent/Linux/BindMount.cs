namespace ControlPlane.Agent.Linux;

/// <param name="Source">An absolute path on the host.</param>
/// <param name="Target">An absolute path in the container.</param>
/// <param name="Volume">
/// A parent of <paramref name="Source"/> that containers can write to, so symlinks below it must not be followed. Null
/// if there is none.
/// </param>
internal sealed record BindMount(string Source, string Target, bool IsReadOnly, string? Volume = null)
{
    public MountPropagation Propagation { get; init; }

    /// <summary>For a device node, the access that containerd must allow, such as <c>rw</c>. Otherwise null.</summary>
    public string? DevicePermissions { get; init; }

    /// <summary>Whether to omit it unless the image has its directory, and no symlink or mount is in the way.</summary>
    public bool IsOptional { get; init; }
}

/// <summary>The mount propagation mode of a volume. The values match CRI's.</summary>
internal enum MountPropagation
{
    /// <summary><c>rprivate</c>.</summary>
    None,

    /// <summary><c>rslave</c>.</summary>
    HostToContainer,

    /// <summary><c>rshared</c>.</summary>
    Bidirectional,
}
