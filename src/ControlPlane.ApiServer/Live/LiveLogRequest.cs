using MessagePack;

namespace ControlPlane.ApiServer.Live;

/// <summary>
/// The argument of the hub's <c>Logs</c> method. It names a pod, or any direct or indirect owner of pods.
/// </summary>
[MessagePackObject]
public sealed record LiveLogRequest : KindRequest
{
    /// <summary>Defaults to <c>default</c>.</summary>
    [Key("namespace")]
    public string? Namespace { get; init; }

    [Key("name")]
    public string? Name { get; init; }

    /// <summary>Null for all containers.</summary>
    [Key("container")]
    public string? Container { get; init; }

    /// <summary>The number of existing lines to send for each container. Null for all.</summary>
    [Key("tailLines")]
    public long? TailLines { get; init; }
}

/// <summary>A line of the hub's <c>Logs</c> method.</summary>
/// <param name="Text">The line, without its terminator.</param>
/// <param name="Problem">True if the container's log cannot be read; the text is then the error.</param>
[MessagePackObject]
public sealed record LiveLogLine(
    [property: Key("pod")] string Pod,
    [property: Key("container")] string Container,
    [property: Key("text")] string Text,
    [property: Key("problem")] bool Problem = false);
