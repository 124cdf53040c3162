using System.Globalization;
using System.IO.Compression;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client.Http;
using ControlPlane.Client.Informers;

namespace ControlPlane.Benchmarks.Fleets;

/// <summary>The watches that an agent with a pod network has, and one with a simulated runtime lacks.</summary>
/// <remarks>
/// One host cannot decode the whole cluster once per node, so most nodes discard the bytes of the large watches. They
/// resume from the revision that the decoding node of their process had when they were interrupted.
/// </remarks>
internal sealed class NetworkWatches
{
    private static readonly CompactQuery[] Large =
        [CompactQuery.Nodes, CompactQuery.Services, CompactQuery.EndpointSlices];

    private readonly Informer[] _informers;
    private int _openCount;

    /// <param name="decoder">The node that decodes, or null for this one.</param>
    public NetworkWatches(HttpResourceClient client, NetworkWatches? decoder)
    {
        var group = new InformerGroup(client, TimeProvider.System);
        group.Watch(ClusterFeature.Key);
        group.Watch(NetworkPolicyView.Resource);
        group.Watch(CompactQuery.LoadBalancers);
        _informers = decoder?._informers ?? Array.ConvertAll(Large, query => group.Watch(query));
        foreach (var (query, decoded) in Large.Zip(_informers)) _ = DiscardAsync(client.Connection, query, decoded);
    }

    public bool IsConnected => Volatile.Read(ref _openCount) == Large.Length;

    /// <summary>Returns the nodes and the ready pods that a decoding node knows.</summary>
    public (int Routes, int Endpoints) Counts() => (_informers[0].Cache.Count, _informers[2].Views<EndpointSlice>()
        .Sum(slice => slice.Endpoints.Count(one => one is { NodeName: not null, Conditions.Ready: true })));

    private Task DiscardAsync(ApiConnection connection, CompactQuery query, Informer decoded)
    {
        var path = $"{query.Resource.Path(null)}?{CompactQuery.Parameter}=1&deltas=1"
            + $"&labelSelector={Uri.EscapeDataString(query.Query.LabelSelector ?? "")}";
        var loop = new ListWatch(Backoff.Connections, TimeProvider.System, Random.Shared) { IsRetryable = _ => true };
        return loop.RunAsync(() => ListAsync(connection, path), async after =>
        {
            var (watch, onLost) = await connection.OpenWatchAsync($"{path}&watch=1&resourceVersion={after}", default);
            Interlocked.Increment(ref _openCount);
            var discarding = watch.Content.CopyToAsync(Stream.Null);
            await discarding.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (discarding.IsFaulted) onLost();
            watch.Dispose();
            Interlocked.Decrement(ref _openCount);
            if (decoded.Revision > after) loop.Advance(decoded.Revision);
        }, default);
    }

    /// <returns>The list's revision, which is in its first bytes.</returns>
    private static async Task<long> ListAsync(ApiConnection connection, string path)
    {
        using var list = await connection.SendAsync(HttpMethod.Get, path);
        var body = await list.Content.ReadAsStreamAsync();
        var head = new byte[200];
        var count = await body.ReadAtLeastAsync(head, head.Length, throwOnEndOfStream: false);
        await body.CopyToAsync(Stream.Null);
        using var text = new StreamReader(new GZipStream(new MemoryStream(head, 0, count), CompressionMode.Decompress));
        var revision = (await text.ReadToEndAsync()).Split("\"resourceVersion\":\"")[1].Split('"')[0];
        return long.Parse(revision, CultureInfo.InvariantCulture);
    }
}
