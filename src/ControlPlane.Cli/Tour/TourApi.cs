using System.Net.ServerSentEvents;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Applying;
using ControlPlane.Cli.Membership;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Cli.Tour;

/// <summary>
/// The tour's only view of its cluster: the public API and the live hub. Every call outlasts an election, and ends
/// only with its result or its token.
/// </summary>
internal sealed class TourApi(ClientConfig config) : IDisposable
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    // The notices of a failover would interrupt the story.
    private static readonly Terminal Silent = new(TextWriter.Null, TextWriter.Null, TextReader.Null);

    private readonly Cluster _cluster = new(config, null, Silent);

    public static Task<T> RetryAsync<T>(Func<Task<T>> request, CancellationToken stop) =>
        Retries.WhileAsync(request, IsTransient, RetryInterval, Timeout.InfiniteTimeSpan, stop);

    public async Task ApplyAsync(IEnumerable<ManifestItem> manifests, CancellationToken stop)
    {
        var applier = new Applier(_cluster.Client, _cluster.Discovery.ServedAsync, _cluster.Namespace);
        foreach (var item in Manifests.Ordered(manifests)) await RetryAsync(() => applier.ApplyAsync(item, stop), stop);
    }

    /// <summary>Follows a kind through the hub's event stream, and returns its objects once they qualify.</summary>
    public Task<List<T>> WatchUntilAsync<T>(Func<List<T>, bool> isDone, CancellationToken stop)
        where T : class, IResource<T> => RetryAsync(() => WatchOnceAsync(isDone, stop), stop);

    public Task<List<T>> ListAsync<T>(ListQuery query, CancellationToken stop) where T : class, IResource<T> =>
        RetryAsync(() => _cluster.Client.ListAsync<T>(query, stop), stop);

    public Task<string> ReadLogAsync(Pod pod, CancellationToken stop) => RetryAsync(async () =>
    {
        var log = await _cluster.Logs.OpenAsync(pod.Metadata.Namespace!, pod.Metadata.Name, new(), stop);
        using var reader = new StreamReader(log);
        return await reader.ReadToEndAsync(stop);
    }, stop);

    /// <summary>Returns the leader's name, once there is one and all servers are voters.</summary>
    public async Task<string> FindLeaderAsync(CancellationToken stop)
    {
        var listing = await Poll.UntilAsync(
            () => RetryAsync(() => MemberApi.ListAsync(_cluster, Silent, withBlobs: false, stop), stop),
            found => found.Members.Any(one => one.Role == "leader") && !found.Members.Any(one => one.IsLearner),
            RetryInterval, Timeout.InfiniteTimeSpan, TimeProvider.System, stop);
        return listing.Members.First(member => member.Role == "leader").Name;
    }

    /// <summary>Creates a ConfigMap, and returns its UID once a server has acknowledged it.</summary>
    public Task<string> WriteAsync(CancellationToken stop) => RetryAsync(async () =>
    {
        var document = new JsonObject { ["metadata"] = new JsonObject { ["generateName"] = "write-" } };
        var created = await _cluster.Client.CreateAsync<ConfigMap>(_cluster.Namespace, document, stop);
        return created.Metadata.Uid;
    }, stop);

    public void Dispose() => _cluster.Dispose();

    private static bool IsTransient(Exception error) =>
        error is IOException or HttpRequestException or ApiException { Status.Code: 409 or 429 or >= 500 };

    private async Task<List<T>> WatchOnceAsync<T>(Func<List<T>, bool> isDone, CancellationToken stop)
        where T : class, IResource<T>
    {
        var path = $"/hubs/events?resource={T.Resource.QualifiedName}";
        using var response = await _cluster.Connection.SendAsync(HttpMethod.Get, path, cancellationToken: stop);
        var events = SseParser.Create(await response.Content.ReadAsStreamAsync(stop));
        var objects = new SortedDictionary<string, T>(StringComparer.Ordinal);
        var hasSnapshot = false;
        await foreach (var message in events.EnumerateAsync(stop))
        {
            var change = JsonNode.Parse(message.Data);
            var type = change.Text("type");
            if (type == "EXPIRED") break;
            hasSnapshot |= type == "BOOKMARK";
            if (change.Object("object")?.Deserialize(T.TypeInfo) is { } item)
            {
                var key = $"{item.Metadata.Namespace}/{item.Metadata.Name}";
                if (type == "DELETED") objects.Remove(key);
                else objects[key] = item;
            }

            if (hasSnapshot && isDone([.. objects.Values])) return [.. objects.Values];
        }

        throw new IOException("the event stream has ended");
    }
}
