using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace ControlPlane.Api.Wire;

/// <summary>A WebSocket for one program or one connection in a pod, which the agent dials when a server asks it to.
/// Each has its own, so that a reader who pauses holds up no other.</summary>
/// <remarks>
/// The server begins with a <see cref="SessionRequest"/>, the agent answers with a <see cref="SessionAnswer"/>, both
/// as text. Bytes follow in binary messages. Those of a port are its own, and an empty message is the end of one
/// direction. Those of a program begin with the number of a channel, as in Kubernetes' <c>v5.channel.k8s.io</c>:
/// <see cref="Input"/> and <see cref="Resize"/> from the server, the others from the agent, which ends with a
/// <c>Status</c> object on <see cref="Status"/>.
/// </remarks>
public static class PodSession
{
    public const string Path = "/controlplane/v1/agent-session";

    /// <summary>The query parameter with the key of a session.</summary>
    public const string Key = "key";

    public const byte Input = 0;
    public const byte Output = 1;
    public const byte Errors = 2;
    public const byte Status = 3;

    /// <summary>A <see cref="TerminalSize"/> follows.</summary>
    public const byte Resize = 4;

    /// <summary>The number of a channel follows, which has ended.</summary>
    public const byte End = 255;
}

/// <summary>A program to run in a pod, or a port of it to connect to.</summary>
public sealed record SessionRequest
{
    public required string Namespace { get; init; }

    public required string Pod { get; init; }

    public required string PodUid { get; init; }

    /// <summary>Empty for a port.</summary>
    public string Container { get; init; } = "";

    /// <summary>The program to run in the container. Empty: the client attaches to the container's own.</summary>
    public ImmutableArray<string> Command { get; init; } = [];

    /// <summary>Whether the program reads; without it, it finds the end of its input at once.</summary>
    public bool HasInput { get; init; }

    /// <summary>Whether the program has a terminal, and so no output of its own for errors.</summary>
    public bool HasTerminal { get; init; }

    /// <summary>The port to connect to; null: a program is asked for.</summary>
    public int? Port { get; init; }

    /// <summary>The IP address to connect to: the pod's, or the node's if <see cref="PodUid"/> is empty. Null: the
    /// pod's loopback interface, which older agents always use.</summary>
    public string? Address { get; init; }
}

/// <param name="Refusal">Null: the session is open.</param>
public sealed record SessionAnswer(AgentRefusal? Refusal);

/// <summary>Columns and rows of a terminal, in the form in which kubectl sends them.</summary>
public sealed record TerminalSize(
    [property: JsonPropertyName("Width")] int Width, [property: JsonPropertyName("Height")] int Height);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(SessionRequest))]
[JsonSerializable(typeof(SessionAnswer))]
[JsonSerializable(typeof(TerminalSize))]
public sealed partial class PodSessionJson : JsonSerializerContext;
