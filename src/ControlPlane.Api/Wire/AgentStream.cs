using System.ComponentModel;
using System.Text.Json.Serialization;

namespace ControlPlane.Api.Wire;

/// <summary>
/// The WebSocket at <see cref="Path"/> that an agent keeps open to a server, so that servers can fetch logs and
/// metrics without dialing the agent. Each text frame is one <see cref="AgentStreamMessage"/> in JSON. Binary frames go
/// from agent to server and hold a little-endian 32-bit request ID followed by data.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class AgentStream
{
    public const string Path = "/controlplane/v1/agent-stream";

    /// <summary>
    /// A GET with <c>?node=NAME</c> pings that node's streams. The response's <c>instances</c> has the
    /// <see cref="AgentHello.Instance"/> of each agent that responded, or "" if that is unknown.
    /// </summary>
    internal const string LiveAgentsPath = "/controlplane/v1/live-agents";
}

/// <summary>A control message on the agent stream. Exactly one member is set.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record AgentStreamMessage
{
    /// <summary>
    /// The agent's first message, which lists its nodes. A long list spans several messages, and it is resent on
    /// change.
    /// </summary>
    public AgentHello? Hello { get; init; }

    /// <summary>The server's first message, which configures the agent. Repeated as a keep-alive.</summary>
    public AgentSettings? Settings { get; init; }

    /// <summary>A heartbeat from the agent, sent four times per grace period.</summary>
    public NodeBeat? Beat { get; init; }

    /// <summary>
    /// The server's acknowledgment of a heartbeat. The leader of a large cluster accepts heartbeats in place of lease
    /// renewals.
    /// </summary>
    public BeatAnswer? Heard { get; init; }

    /// <summary>A liveness check from the server, which the agent sends back (ADR 140).</summary>
    public bool? Ping { get; init; }

    /// <summary>A request from the server to move the connection to the server at this URL.</summary>
    public string? MoveTo { get; init; }

    /// <summary>A request from the server to start streaming a log.</summary>
    public LogRequest? OpenLog { get; init; }

    /// <summary>
    /// With <see cref="OpenLog"/>, the number of chunks that the agent may send at first. It may send half as many more
    /// for each <see cref="WindowUpdate"/>.
    /// </summary>
    public int? Window { get; init; }

    /// <summary>Reports that a log's reader has consumed half of its <see cref="Window"/>.</summary>
    public StreamReference? WindowUpdate { get; init; }

    /// <summary>A request from the server for a <see cref="UsageReport"/>.</summary>
    public UsageRequest? ReadUsage { get; init; }

    /// <summary>A request from the server to dial <see cref="PodSession.Path"/> with this key.</summary>
    public string? DialSession { get; init; }

    /// <summary>A request from the server to stop a stream whose client has disconnected.</summary>
    public StreamReference? Close { get; init; }

    /// <summary>A notice from the agent that a request has completed or was rejected.</summary>
    public StreamEnd? End { get; init; }
}

/// <summary>The nodes that an agent manages.</summary>
/// <param name="IsMore">Whether the nodes extend the previous message's list instead of replacing it.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record AgentHello(IReadOnlyList<string> Nodes, bool IsMore = false)
{
    /// <summary>Whether the agent responds to <see cref="AgentStreamMessage.Ping"/>. Servers ping only those.</summary>
    public bool HasPing { get; init; }

    /// <summary>Whether the agent has no stream to the other servers, which reach it through this one.</summary>
    public bool IsOnlyStream { get; init; }

    /// <summary>A random ID of the agent's process.</summary>
    [JsonInclude]
    internal string? Instance { get; init; }
}

/// <summary>The server's settings for agents.</summary>
/// <param name="NodeGraceSeconds">
/// The time without a heartbeat after which the server considers a node lost. Agents renew four times per period.
/// </param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record AgentSettings(double NodeGraceSeconds)
{
    /// <summary>Whether the other servers can reach the agent through this one (ADR 4).</summary>
    public bool Relays { get; init; }

    /// <summary>
    /// This server's own URL, to which sessions connect, because a load balancer could select another server. Null if
    /// it is the only one.
    /// </summary>
    public string? Url { get; init; }

    /// <summary>
    /// About how often the server sends a message on an agent's only stream, or 0 if it is the only server.
    /// </summary>
    public double KeepAliveSeconds { get; init; }

    /// <summary>Whether the server is not current, so that the agent should move to one that is.</summary>
    public bool IsStale { get; init; }
}

/// <summary>A node heartbeat that is not written to the store (ADR 10).</summary>
/// <param name="SentAt">The send time on the agent's clock. The server only echoes it.</param>
/// <param name="First">The index of the first listed node among the agent's nodes. The server only echoes it.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record NodeBeat(DateTimeOffset SentAt, int First, IReadOnlyList<string> Nodes);

/// <summary>The acknowledgment of a heartbeat.</summary>
/// <param name="Count">The number of nodes in the heartbeat.</param>
/// <param name="Refused">The indexes, within the heartbeat, of nodes that must still renew their lease.</param>
/// <param name="LeaseSeconds">The mean lease renewal interval for the other nodes.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record BeatAnswer(
    DateTimeOffset SentAt, int First, int Count, IReadOnlyList<int> Refused, double LeaseSeconds);

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record StreamReference(int Id);

/// <summary>A request for resource metrics.</summary>
/// <param name="Node">The node, or null for all of the agent's nodes.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record UsageRequest(int Id, string? Node)
{
    /// <summary>Whether to include <see cref="UsageReport.Agent"/>.</summary>
    public bool IncludesAgent { get; init; }

    /// <summary>Whether that should include <see cref="AgentStatus.Peers"/>, which can take two seconds.</summary>
    public bool ProbesPeers { get; init; }

    /// <summary>If set, the report has <see cref="UsageReport.History"/> instead of the current usage.</summary>
    public UsageHistoryQuery? History { get; init; }
}

/// <summary>The end of a request's stream.</summary>
/// <param name="Status">The error, or null on success.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record StreamEnd(int Id, AgentRefusal? Status);

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record AgentRefusal(int Code, string Reason, string Message);

/// <summary>The parameters of a <c>pods/log</c> request.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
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

    /// <summary>A <see cref="Clients.HistoryRequest"/> in JSON, instead of a pod. An older agent returns 404.</summary>
    [JsonInclude]
    internal string? History { get; init; }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(AgentStreamMessage))]
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class AgentStreamJson : JsonSerializerContext;
