using System.Collections.Immutable;
using System.ComponentModel;
using System.Text.Json.Serialization;

namespace ControlPlane.Api.Wire;

/// <summary>
/// A WebSocket for one exec, attach or port-forward session, which the agent dials at the server's request. Each
/// session has its own socket, so that a slow reader cannot block others.
/// </summary>
/// <remarks>
/// The server sends a <see cref="SessionRequest"/> and the agent replies with a <see cref="SessionAnswer"/>, both as
/// text. Data follows in binary messages. For a port they carry raw bytes, and an empty message half-closes the
/// connection. For a process they start with a channel number, as in Kubernetes' <c>v5.channel.k8s.io</c>. The server
/// sends <see cref="Input"/> and <see cref="Resize"/>. The agent sends the other channels and finishes with a
/// <c>Status</c> object on <see cref="Status"/>.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class PodSession
{
    public const string Path = "/controlplane/v1/agent-session";

    /// <summary>The query parameter that holds the session key.</summary>
    public const string Key = "key";

    public const byte Input = 0;
    public const byte Output = 1;
    public const byte Errors = 2;
    public const byte Status = 3;

    /// <summary>The channel that carries <see cref="TerminalSize"/> messages.</summary>
    public const byte Resize = 4;

    /// <summary>The channel for close signals. The payload is the number of the closed channel.</summary>
    public const byte End = 255;
}

/// <summary>A request to run a command in a pod, attach to a container, or connect to a port.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SessionRequest
{
    public required string Namespace { get; init; }

    public required string Pod { get; init; }

    public required string PodUid { get; init; }

    /// <summary>The container's name. Empty for a port.</summary>
    public string Container { get; init; } = "";

    /// <summary>
    /// The command to run in the container. If empty, the client attaches to the container's main process.
    /// </summary>
    public ImmutableArray<string> Command { get; init; } = [];

    /// <summary>Whether stdin is connected. If not, the process reads EOF immediately.</summary>
    public bool HasInput { get; init; }

    /// <summary>Whether the process has a TTY, in which case stderr is merged into stdout.</summary>
    public bool HasTerminal { get; init; }

    /// <summary>The name of a local PersistentVolume to copy, in which case the session has no pod.</summary>
    public string? Volume { get; init; }

    /// <summary>What to do with <see cref="Volume"/>: probe, export, import or digest. For an exec: hook.</summary>
    public string? VolumeOperation { get; init; }

    /// <summary>A directory in the volume's root to export instead of the whole volume.</summary>
    public string? VolumeSubPath { get; init; }

    /// <summary>The port to connect to, or null for exec and attach.</summary>
    public int? Port { get; init; }

    /// <summary>
    /// The IP address to connect to: the pod's, or the node's if <see cref="PodUid"/> is empty. Null selects the pod's
    /// loopback interface, which older agents always use.
    /// </summary>
    public string? Address { get; init; }
}

/// <summary>The agent's response to a session request.</summary>
/// <param name="Refusal">The error, or null if the session is open.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SessionAnswer(AgentRefusal? Refusal);

/// <summary>A terminal's columns and rows, in the format that kubectl sends.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record TerminalSize(
    [property: JsonPropertyName("Width")] int Width, [property: JsonPropertyName("Height")] int Height);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(SessionRequest))]
[JsonSerializable(typeof(SessionAnswer))]
[JsonSerializable(typeof(TerminalSize))]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class PodSessionJson : JsonSerializerContext;
