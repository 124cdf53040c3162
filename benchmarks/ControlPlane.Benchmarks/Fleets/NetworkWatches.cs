using System.IO.Compression;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Client;
using ControlPlane.Client.Http;
using ControlPlane.Client.Informers;

namespace ControlPlane.Benchmarks.Fleets;

/// <summary>The watches that an agent with a pod network has, and one with a simulated runtime lacks.</summary>
/// <remarks>
/// One host cannot decode the whole cluster once per node, so most nodes discard the bytes of the large watches. They
/// therefore cannot resume, and list again after each interruption, which is the worst case for the servers.
/// </remarks>
internal sealed class NetworkWatches
{
    private static readonly CompactQuery[] Large =
        [CompactQuery.Nodes, CompactQuery.Services, CompactQuery.EndpointSlices];

    private readonly Informer[] _informers = [];
    private int _openCount;

    public NetworkWatches(HttpResourceClient client, bool decodes)
    {
        var group = new InformerGroup(client, TimeProvider.System);
        group.Watch(ClusterFeature.Key);
        group.Watch(NetworkPolicyView.Resource);
        group.Watch(CompactQuery.LoadBalancers);
        if (decodes) _informers = Array.ConvertAll(Large, query => group.Watch(query));
        foreach (var query in Large) _ = DiscardAsync(client.Connection, query);
    }

    public bool IsConnected => Volatile.Read(ref _openCount) == Large.Length;

    /// <summary>Returns the nodes and the ready pods that a decoding node knows.</summary>
    public (int Routes, int Endpoints) Counts() => (_informers[0].Cache.Count, _informers[2].Views<EndpointSlice>()
        .Sum(slice => slice.Endpoints.Count(one => one is { NodeName: not null, Conditions.Ready: true })));

    private async Task DiscardAsync(ApiConnection connection, CompactQuery query)
    {
        var path = $"{query.Resource.Path(null)}?{CompactQuery.Parameter}=1"
            + $"&labelSelector={Uri.EscapeDataString(query.Query.LabelSelector ?? "")}";
        for (var failures = 1; ; failures++)
        {
            try
            {
                using var watch = await connection.SendAsync(
                    HttpMethod.Get, $"{path}&watch=1&resourceVersion={await ListAsync(connection, path)}");
                failures = 1;
                Interlocked.Increment(ref _openCount);
                await watch.Content.CopyToAsync(Stream.Null).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                Interlocked.Decrement(ref _openCount);
            }
            catch (Exception error) when (error is IOException or HttpRequestException or ApiException)
            {
                // Retry with backoff, as an informer does.
            }

            await Task.Delay(Backoff.Connections.After(failures, Random.Shared.NextDouble()));
        }
    }

    /// <returns>The list's revision, which is in its first bytes.</returns>
    private static async Task<string> ListAsync(ApiConnection connection, string path)
    {
        using var list = await connection.SendAsync(HttpMethod.Get, path);
        var (body, head) = (await list.Content.ReadAsStreamAsync(), new byte[200]);
        var count = await body.ReadAtLeastAsync(head, head.Length, throwOnEndOfStream: false);
        await body.CopyToAsync(Stream.Null);
        using var text = new StreamReader(new GZipStream(new MemoryStream(head, 0, count), CompressionMode.Decompress));
        return (await text.ReadToEndAsync()).Split("\"resourceVersion\":\"")[1].Split('"')[0];
    }
}
