using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Pods.Environments;

namespace ControlPlane.Agent.Streams;

/// <summary>
/// The servers in Endpoints <c>default/kubernetes</c>, or the configured ones while that lists none. They are cached on
/// disk, so that an agent can start while its configured server is dead. Readers may be on any thread.
/// </summary>
/// <param name="data">The agent's data directory, or null for no cache.</param>
internal sealed class KnownServers(ImmutableArray<Uri> configured, string? data, Action<ImmutableArray<Uri>> onKnown)
    : IAgentComponent
{
    private readonly CacheWriter _writer = new();
    private volatile ImmutableList<Uri> _all = [.. configured];

    /// <summary>All servers, the ready ones first.</summary>
    public ImmutableList<Uri> All => _all;

    private string? CachePath => data is null ? null : Path.Combine(data, "servers.json");

    /// <summary>Loads the cache, unless the configured servers have changed, as they do after a restore.</summary>
    public void Start()
    {
        if (CachePath is null) return;
        var cached = CacheFile.Read(CachePath, json => json.Text("configured") == string.Join(',', configured)
            ? json.Texts("servers").Select(text => new Uri(text)).ToList() : []);
        if (cached is { Count: > 0 }) Set(cached);
    }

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
