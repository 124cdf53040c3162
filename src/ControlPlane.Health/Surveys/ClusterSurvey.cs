using System.Text.Json.Nodes;

namespace ControlPlane.Health.Surveys;

/// <summary>A server or an agent, and its metrics or the error that prevented reading them.</summary>
/// <param name="Name">Such as <c>server s1</c> or <c>node n1</c>.</param>
internal sealed record Surveyed(string Name, Scrape? Metrics, string? Error = null)
{
    public string Key => Name.Replace(' ', '/');
}

/// <summary>A row of <c>member list</c>.</summary>
internal sealed record SurveyedMember(string Name, string State, string PeerAddress)
{
    public string Key => $"server/{Name}";

    public bool IsReachable => State == "reachable";

    /// <summary>Whether its messages arrive, but its log does not advance.</summary>
    public bool IsStalled => State == "stalled";

    public bool HasLostData { get; init; }

    /// <summary>Why the responding server cannot connect to it, or null.</summary>
    public string? DialError { get; init; }

    public bool IsLearner { get; init; }

    public bool IsDiskFull { get; init; }

    /// <summary>Null if the server has not reported its image blobs.</summary>
    public long? MissingBlobs { get; init; }

    /// <summary>Why it cannot copy the missing blobs, or null.</summary>
    public string? BlobProblem { get; init; }
}

/// <param name="Agent">Null if the node is not ready, or there is no leader.</param>
/// <param name="Network">The result of the node's probe of other nodes.</param>
internal sealed record SurveyedNode(JsonObject Node, Surveyed? Agent, Scrape? Network)
{
    public string Name => Node.Text("metadata", "name");

    public string Key => $"node/{Name}";

    public bool IsReady => FindTrueCondition("Ready") is not null;

    public JsonObject? FindTrueCondition(string type) => Node.Items("status", "conditions")
        .FirstOrDefault(condition => condition.Text("type") == type && condition.Text("status") == "True");
}

/// <summary>Whether all schedules are held, or the error that prevented reading that.</summary>
internal readonly record struct SurveyedHold(bool IsHeld, string? Error = null);

/// <summary>One reading of a cluster's members, nodes and metrics. Not thread-safe.</summary>
internal sealed class ClusterSurvey(
    IReadOnlyList<SurveyedMember> members, IReadOnlyList<Surveyed> servers, IReadOnlyList<SurveyedNode> nodes,
    DateTimeOffset now)
{
    public IReadOnlyList<SurveyedMember> Members => members;

    /// <summary>The servers at the published addresses, which can include removed ones.</summary>
    public IReadOnlyList<Surveyed> Servers => servers;

    public IReadOnlyList<SurveyedNode> Nodes => nodes;

    /// <summary>When it ended, on this host's clock.</summary>
    public DateTimeOffset Now => now;

    /// <summary>Whether the servers keep their objects in etcd, and so do not vote.</summary>
    public bool UsesExternalEtcd { get; init; }

    /// <summary>The number of image blobs that no reachable server has, if any.</summary>
    public long? LostBlobs { get; init; }

    /// <summary>The names of their images. Only administrators get it.</summary>
    public string? LostImages { get; init; }

    public SurveyedHold Hold { get; init; }

    /// <summary>Null if they could not be read.</summary>
    public IReadOnlyList<SurveyedCredential>? Credentials { get; init; }

    /// <summary>When the kubeconfig's certificate expires, or null if it has none.</summary>
    public DateTimeOffset? ClientExpires { get; init; }

    public bool HasLeader => ServerMetrics.Any(page => page.HasLeader);

    public IEnumerable<Scrape> ServerMetrics => servers.Select(server => server.Metrics).OfType<Scrape>();

    /// <summary>The leader's metrics, or else those of the most current server that responded.</summary>
    public Scrape? Foremost => ServerMetrics.MaxBy(page => (page.IsLeader, page["controlplane_store_revision"] ?? 0));

    /// <summary>The servers and the agents.</summary>
    public IEnumerable<Surveyed> Hosts => servers.Concat(nodes.Select(node => node.Agent).OfType<Surveyed>());

    public ILookup<string, SurveyedNode> NodesByTunnelAddress =>
        field ??= nodes.ToLookup(node => node.Node.Text("spec", "podCIDR").Split('/')[0]);

    private ILookup<string, SurveyedNode> NodesByKey => field ??= nodes.ToLookup(node => node.Key);

    private HashSet<string> MeasuredKeys =>
        field ??= [.. Hosts.Where(host => host.Metrics is { HasHostMetrics: true }).Select(host => host.Key)];

    public SurveyedNode? FindNode(string key) => NodesByKey[key].FirstOrDefault();

    /// <summary>Returns whether the cluster has a member or a node with this key.</summary>
    public bool Lists(string key) => NodesByKey.Contains(key) || members.Any(member => member.Key == key);

    public bool HasMetricsOf(string key) => MeasuredKeys.Contains(key);
}
