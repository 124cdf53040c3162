using System.Text.Json.Serialization;

namespace ControlPlane.Api.Wire;

/// <summary>The stream an agent keeps open to every server, so that logs and figures flow though the agent only dials
/// out. WebSocket at <see cref="Path"/>; text frames are one <see cref="AgentStreamMessage"/> in JSON, binary
/// frames are the little-endian 32-bit id of a request followed by its bytes (agent to server).</summary>
public static class AgentStream
{
    public const string Path = "/controlplane/v1/agent-stream";
}

/// <summary>Exactly one member is set.</summary>
public sealed record AgentStreamMessage
{
    /// <summary>Agent, first: the nodes it speaks for, in several messages when they are many. Sent again when they
    /// change.</summary>
    public AgentHello? Hello { get; init; }

    /// <summary>Server, first: how agents are to behave here.</summary>
    public AgentSettings? Settings { get; init; }

    /// <summary>Agent, four times within the grace: these nodes are alive.</summary>
    public NodeBeat? Beat { get; init; }

    /// <summary>Server: it leads a large cluster, and takes a beat in the place of renewed leases.</summary>
    public BeatAnswer? Heard { get; init; }

    /// <summary>Server: start sending a log.</summary>
    public LogRequest? OpenLog { get; init; }

    /// <summary>Server: send a <see cref="UsageReport"/>.</summary>
    public UsageRequest? ReadUsage { get; init; }

    /// <summary>Server: dial <see cref="PodSession.Path"/> with this key.</summary>
    public string? DialSession { get; init; }

    /// <summary>Server: the reader has gone; stop.</summary>
    public StreamReference? Close { get; init; }

    /// <summary>Agent: all bytes of a request were sent, or it was refused.</summary>
    public StreamEnd? End { get; init; }
}

/// <param name="IsMore">These are nodes besides those of the hello before; false: these are all.</param>
public sealed record AgentHello(IReadOnlyList<string> Nodes, bool IsMore = false);

/// <param name="NodeGraceSeconds">Silence after which this server calls a node lost. Agents renew four times within
/// it.</param>
public sealed record AgentSettings(double NodeGraceSeconds);

/// <summary>A sign of life that is not written to the store (ADR 53).</summary>
/// <param name="SentAt">By the agent's clock. The server only gives it back.</param>
/// <param name="First">The place of the first of these among the agent's nodes. The server only gives it back.</param>
public sealed record NodeBeat(DateTimeOffset SentAt, int First, IReadOnlyList<string> Nodes);

/// <param name="Count">The number of nodes in the beat.</param>
/// <param name="Refused">Places in the beat of nodes that must renew their lease all the same.</param>
/// <param name="LeaseSeconds">The mean time after which the others renew theirs.</param>
public sealed record BeatAnswer(
    DateTimeOffset SentAt, int First, int Count, IReadOnlyList<int> Refused, double LeaseSeconds);

public sealed record StreamReference(int Id);

/// <param name="Node">Null: every node of the agent.</param>
public sealed record UsageRequest(int Id, string? Node);

/// <param name="Status">Null when the stream ended well.</param>
public sealed record StreamEnd(int Id, AgentRefusal? Status);

public sealed record AgentRefusal(int Code, string Reason, string Message);

/// <summary>The query of <c>pods/log</c>.</summary>
public sealed record LogRequest
{
    public required int Id { get; init; }

    public required string Namespace { get; init; }

    public required string Pod { get; init; }

    public required string PodUid { get; init; }

    public required string NodeName { get; init; }

    public required string Container { get; init; }

    public bool Follow { get; init; }

    public bool Previous { get; init; }

    public bool Timestamps { get; init; }

    public long? TailLines { get; init; }

    public long? SinceSeconds { get; init; }

    public DateTimeOffset? SinceTime { get; init; }

    public long? LimitBytes { get; init; }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(AgentStreamMessage))]
public sealed partial class AgentStreamJson : JsonSerializerContext;
