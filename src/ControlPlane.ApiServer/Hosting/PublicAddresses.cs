using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>Where clients outside the cluster reach the servers (ADR 207).</summary>
public sealed class PublicAddresses(IReplicatedStore store)
{
    /// <summary>The entry with the cluster's DNS name. The others map a server's address to its public one.</summary>
    public const string NameEntry = "name";

    public static ResourceKey Key { get; } = new(ConfigMap.Resource, "kube-system", "controlplane-public-addresses");

    /// <summary>Returns whether a string is a DNS name or an IPv4 address that fits into a certificate.</summary>
    public static bool IsValidHost(string host) => ObjectNames.Dns1123SubdomainProblem(host) is null
        && Uri.CheckHostName(host) != UriHostNameType.Unknown && host.Split('.').All(label => label.Length < 64);

    /// <summary>Returns the public names that a server's certificate needs.</summary>
    public IEnumerable<string> HostsOf(string address)
    {
        var map = Find(Key);
        return new[] { EntryOf(map, NameEntry), EntryOf(map, address), FloatingHost() }.OfType<string>();
    }

    /// <summary>Lists the name, the public addresses, the floating address, and the servers' own.</summary>
    internal void AddHeader(HttpResponse response)
    {
        var map = Find(Key);
        var servers = ServerAddresses.Read(Find(EndpointPublisher.Key) ?? []).OrderBy(one => !one.IsReady).ToList();
        List<(string? Host, int Port)> all =
        [
            .. servers.Select(one => (EntryOf(map, NameEntry), one.Port)),
            .. servers.Select(one => (EntryOf(map, one.Host), one.Port)),
            FloatingEndpoint(),
            .. servers.Select(one => ((string?)one.Host, one.Port)),
        ];
        var usable = all.Where(one => one.Host is not (null or "0.0.0.0") && IsValidHost(one.Host)).Distinct();
        response.Headers[ServerListHeaders.Response] =
            string.Join(',', usable.Select(one => $"{one.Host}:{one.Port}"));
    }

    private string? FloatingHost() =>
        store.Latest.Settings().FloatingAddress is { } host && IsValidHost(host) ? host : null;

    // Without a host, unless every node that may hold the address serves the API on it.
    private (string? Host, int Port) FloatingEndpoint()
    {
        if (FloatingHost() is not { } host) return default;
        var prefix = ObjectKeys.Prefix(Node.Resource, null);
        var ports = new HashSet<int?>();
        foreach (var record in store.Latest.Range(prefix, ObjectKeys.EndOf(prefix)))
        {
            if (MetadataReader.Labels(record.Value.Span)?.ContainsKey(BuiltInIngress.NodeLabel) != true) continue;
            var node = StoredObjects.ToObject(Node.Resource, record).As<Node>();
            if (!FloatingAddress.IsCandidate(node)) continue;
            ports.Add(FloatingAddress.CanHold(node, host) ? FloatingReport.Of(node)?.ApiPort : null);
        }

        return ports.ToList() is [{ } port] ? (host, port) : default;
    }

    private static string? EntryOf(JsonObject? map, string entry) =>
        map.TextOrNull("data", entry) is { } host && IsValidHost(host) ? host : null;

    private JsonObject? Find(ResourceKey key) =>
        store.Latest.Find(key.Resource, key.Namespace, key.Name) is { } found ? StoredObjects.ToDocument(found) : null;
}
