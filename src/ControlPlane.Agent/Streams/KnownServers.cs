using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Documents;

namespace ControlPlane.Agent.Streams;

/// <summary>
/// The servers in Endpoints <c>default/kubernetes</c>, or the configured ones while that lists none. They are cached on
/// disk, so that an agent can start while its configured server is dead. Readers may be on any thread.
/// </summary>
/// <param name="data">The agent's data directory, or null for no cache.</param>
internal sealed class KnownServers(ImmutableArray<Uri> configured, string? data, Action<ImmutableArray<Uri>> onKnown)
    : IAgentComponent
{
    private const string FileName = "servers.json";

    private readonly CacheWriter _writer = new();
    private volatile ImmutableList<Uri> _all = [.. configured];

    /// <summary>All servers, the ready ones first.</summary>
    public ImmutableList<Uri> All => _all;

    private string? CachePath => data is null ? null : Path.Combine(data, FileName);

    /// <summary>Loads the cache, unless the configured servers have changed, as they do after a restore.</summary>
    public void Start()
    {
        if (data is not null && ReadCache(data, string.Join(',', configured)) is [_, ..] cached) Set(cached);
    }

    /// <param name="configured">The servers for which the cache must have been written, or null for any.</param>
    public static List<Uri> ReadCache(string data, string? configured) => CacheFile.Read(
        Path.Combine(data, FileName), json => configured is null || json.Text("configured") == configured
            ? json.Texts("servers").Select(text => new Uri(text)).ToList() : []) ?? [];

    public void Set(IReadOnlyList<Uri> listed)
    {
        _all = listed.Count == 0 ? [.. configured] : [.. listed];
        onKnown([.. _all]);
        if (CachePath is null) return;
        _writer.Write(CachePath, new JsonObject
        {
            ["configured"] = string.Join(',', configured),
            ["servers"] = new JsonArray([.. _all.Select(server => (JsonNode)server.ToString())]),
        });
    }
}
