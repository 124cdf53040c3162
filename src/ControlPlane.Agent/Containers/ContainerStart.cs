using System.Collections.Immutable;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Containers;

/// <summary>All that the start of one container needs to know.</summary>
internal sealed record ContainerStart
{
    /// <summary>The folders that must be in <see cref="Writable"/>.</summary>
    public static IReadOnlyList<string> WritableFolders { get; } = ["upper", "work", "root"];

    /// <summary>The folder in which the layers lie.</summary>
    public required string LayerRoot { get; init; }

    /// <summary>Names in <see cref="LayerRoot"/>, from the lowest to the highest.</summary>
    public required ImmutableArray<string> Layers { get; init; }

    /// <summary>An empty folder that takes what the container writes.</summary>
    public required string Writable { get; init; }

    /// <summary>The disk of <see cref="Writable"/> cannot be a part of an overlay.</summary>
    public bool WritesInMemory { get; init; }

    /// <summary>The program and its arguments. A program without a slash is looked for in PATH.</summary>
    public required IReadOnlyList<string> Words { get; init; }

    public required IReadOnlyDictionary<string, string> Variables { get; init; }

    public required string WorkingDirectory { get; init; }

    public required ContainerUser User { get; init; }

    public ContainerRights Rights { get; init; } = ContainerRights.Usual;

    public bool IsRootReadOnly { get; init; }

    /// <summary>The pid of a program whose fellow processes the container sees. Null: it sees only its own.</summary>
    public int? Target { get; init; }

    /// <summary>The container is in the host's PID namespace, unless it has a <see cref="Target"/>.</summary>
    public bool HasHostPid { get; init; }

    /// <summary>The file of the IPC namespace to join. Null: the host's.</summary>
    public string? Ipc { get; init; }

    public int OomScore { get; init; }

    /// <summary>Directories of the image that stay writable when <see cref="IsRootReadOnly"/>.</summary>
    public IReadOnlyList<string> ImageVolumes { get; init; } = [];

    /// <summary>Input and output are a terminal.</summary>
    public bool HasTerminal { get; init; }

    /// <summary>The descriptor that the program reads when it has no terminal; the caller closes it. Null: there is
    /// nothing to read.</summary>
    public int? Input { get; init; }

    /// <summary>The other end of <see cref="Input"/>, if the keeper is to hold it open.</summary>
    public int? KeptInput { get; init; }

    public required string HostName { get; init; }

    /// <summary>The file that stands for the network to join. Null: the machine's.</summary>
    public string? Network { get; init; }

    /// <summary>Files by which the container joins the groups that limit it: see <see cref="ControlGroup"/>.</summary>
    public IReadOnlyList<string> Groups { get; init; } = [];

    /// <summary>Outer paths first.</summary>
    public IReadOnlyList<BindMount> Mounts { get; init; } = [];
}
