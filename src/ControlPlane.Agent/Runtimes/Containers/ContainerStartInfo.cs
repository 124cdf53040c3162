using System.Collections.Immutable;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>The parameters for starting one container.</summary>
internal sealed record ContainerStartInfo
{
    /// <summary>The subdirectories that <see cref="Writable"/> must contain.</summary>
    public static IReadOnlyList<string> WritableDirectories { get; } = ["upper", "work", "root"];

    /// <summary>The directory that contains the unpacked layers.</summary>
    public required string LayerRoot { get; init; }

    /// <summary>Directory names in <see cref="LayerRoot"/>, from the lowest layer to the highest.</summary>
    public required ImmutableArray<string> Layers { get; init; }

    /// <summary>An empty directory for the writable layer.</summary>
    public required string Writable { get; init; }

    /// <summary>
    /// Whether to use tmpfs because the file system of <see cref="Writable"/> does not support overlayfs.
    /// </summary>
    public bool WritesInMemory { get; init; }

    /// <summary>The command and its arguments. A command without a slash is looked up in PATH.</summary>
    public required IReadOnlyList<string> Argv { get; init; }

    public required IReadOnlyDictionary<string, string> Variables { get; init; }

    public required string WorkingDirectory { get; init; }

    public required ContainerUser User { get; init; }

    public ContainerSecurity Security { get; init; } = ContainerSecurity.Default;

    public bool IsRootReadOnly { get; init; }

    /// <summary>A process whose PID namespace the container joins, or null to join none.</summary>
    public int? TargetPid { get; init; }

    /// <summary>
    /// Whether the container uses the host's PID namespace. Ignored if <see cref="TargetPid"/> is set.
    /// </summary>
    public bool HasHostPid { get; init; }

    /// <summary>The IPC namespace file to join, or null for the host's namespace.</summary>
    public string? Ipc { get; init; }

    public int OomScore { get; init; }

    /// <summary>Directories of the image that stay writable when <see cref="IsRootReadOnly"/>.</summary>
    public IReadOnlyList<string> ImageVolumes { get; init; } = [];

    /// <summary>Whether stdin and stdout are a PTY.</summary>
    public bool HasTerminal { get; init; }

    /// <summary>The stdin descriptor if there is no PTY, or null for <c>/dev/null</c>. The caller closes it.</summary>
    public int? Input { get; init; }

    /// <summary>The write end of <see cref="Input"/>, if the shim should hold it open.</summary>
    public int? ShimInput { get; init; }

    public required string HostName { get; init; }

    /// <summary>The network namespace file to join, or null for the host's namespace.</summary>
    public string? Network { get; init; }

    /// <summary>
    /// The files to write to in order to join the container's cgroups. See <see cref="ControlGroup"/>.
    /// </summary>
    public IReadOnlyList<string> CgroupFiles { get; init; } = [];

    /// <summary>The bind mounts, parents before children.</summary>
    public IReadOnlyList<BindMount> Mounts { get; init; } = [];
}
