using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Images;

/// <summary>
/// Copies blobs between servers over their API ports. On <see cref="PeerPath"/>, GET returns a server's own copy, and
/// POST makes it fetch one. Thread-safe.
/// </summary>
internal sealed class BlobReplicator(
    BlobStore blobs, IReplicatedStore store, ImageRegistryOptions options, TimeProvider time,
    CancellationToken stopping)
{
    public const string PeerPath = "/v2/_peer/";

    /// <summary>Below <see cref="PeerPath"/>: the server's <see cref="BlobReport"/>. POST is for a change.</summary>
    public const string ReportName = "report";

    /// <summary>Names the member that responded, because one server can be listed at several addresses.</summary>
    public const string MemberHeader = "Controlplane-Member";

    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ReportTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan CopyTimeout = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan RunLifetime = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<BlobId, Lazy<Task<bool>>> _fetches = new();
    private volatile DownloadRun? _run;

    /// <summary>
    /// Fetches a blob unless this server has it. Concurrent calls share one download, which continues if the client
    /// disconnects.
    /// </summary>
    /// <returns>False if no reachable server has an intact copy.</returns>
    /// <exception cref="DistributionException">The quota is exceeded.</exception>
    public async Task<bool> TryFetchAsync(BlobId blob)
    {
        if (blobs.SizeOf(blob) is not null) return true;
        if (store.Members.Count <= 1) return false;
        var fetch = _fetches.GetOrAdd(blob, _ => new(() => DownloadAsync(blob)));
        try
        {
            return await fetch.Value;
        }
        finally
        {
            _fetches.TryRemove(KeyValuePair.Create(blob, fetch));
        }
    }

    /// <summary>Completes once a majority of the voters has blobs that this server has.</summary>
    /// <exception cref="DistributionException">503 if too few servers stored them.</exception>
    public async Task ReplicateAsync(IReadOnlyCollection<BlobId> wanted, CancellationToken cancellationToken)
    {
        var lacking = store.Members.Where(member => member.Role != MemberRole.Learner)
            .Select(member => member.Id.ToString()).ToHashSet();
        var voterCount = lacking.Count;
        bool Acknowledge(string member) => lacking.Remove(member) && lacking.Count * 2 < voterCount;
        if (Acknowledge(store.Leadership.Self.ToString())) return;

        using var http = NewClient(CopyTimeout);
        using var done = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, stopping);
        var failures = new List<string>();
        var hasMajority = false;
        await foreach (var request in Task.WhenEach(Servers().Select(RequestCopiesAsync)))
        {
            var (member, failure) = await request;
            if (member is null) failures.Add(failure);
            else if (hasMajority |= Acknowledge(member)) await done.CancelAsync();
        }

        if (hasMajority) return;
        throw new DistributionException(503, "UNAVAILABLE", $"only {voterCount - lacking.Count} of {voterCount} "
            + $"servers stored the content; push again once a majority can ({string.Join("; ", failures)})");

        async Task<(string? Member, string Failure)> RequestCopiesAsync(Uri server)
        {
            try
            {
                string? member = null;
                foreach (var blob in wanted)
                {
                    using var response = await http.PostAsync(UrlOf(server, blob), null, done.Token);
                    if (!response.Headers.TryGetValues(MemberHeader, out var values))
                    {
                        return (null, $"{server.Authority}: " + (int)response.StatusCode switch
                        {
                            413 => "its registry quota or disk is full",
                            403 => "it has no registry; upgrade it",
                            var status => $"status {status}",
                        });
                    }

                    member = values.First();
                }

                return (member, "");
            }
            catch (Exception failure) when (failure is HttpRequestException or OperationCanceledException)
            {
                return (null, $"{server.Authority}: {failure.Message}");
            }
        }
    }

    /// <summary>Returns the reports of the servers that respond in time, which may include this one.</summary>
    /// <param name="isForChange">See <see cref="BlobSync.ReportAsync"/>.</param>
    public async Task<IEnumerable<BlobReport>> RequestReportsAsync(
        bool isForChange, CancellationToken cancellationToken)
    {
        if (store.Members.Count <= 1) return [];
        using var http = NewClient(ReportTimeout);
        var reports = await Task.WhenAll(Servers().Select(async server =>
        {
            try
            {
                using var request = new HttpRequestMessage(
                    isForChange ? HttpMethod.Post : HttpMethod.Get, new Uri(server, PeerPath + ReportName));
                using var response = (await http.SendAsync(request, cancellationToken)).EnsureSuccessStatusCode();
                return BlobReport.Parse(JsonNode.Parse(await response.Content.ReadAsStringAsync(cancellationToken)));
            }
            catch (Exception failure) when (failure is HttpRequestException or OperationCanceledException)
            {
                cancellationToken.ThrowIfCancellationRequested();
                return null;
            }
        }));
        return reports.OfType<BlobReport>();
    }

    private async Task<bool> DownloadAsync(BlobId blob)
    {
        var run = _run;
        if (run is null || time.GetElapsedTime(run.Started) > RunLifetime)
        {
            // Not disposed, because downloads may still use the previous one. Its idle connections close themselves.
            _run = run = new(NewClient(ResponseTimeout), time.GetTimestamp());
        }

        var http = run.Client;
        if (run.Source is { } source && await TryCopyAsync(http, UrlOf(source, blob), blob)) return true;
        run.Source = null;
        using var done = CancellationTokenSource.CreateLinkedTokenSource(stopping);

        // Ask all servers at once, so that one that is down causes no delay.
        var probes = Servers().Select(async server =>
        {
            using var request = new HttpRequestMessage(HttpMethod.Head, UrlOf(server, blob));
            using var response = await http.SendAsync(request, done.Token);
            return response.IsSuccessStatusCode ? request.RequestUri : null;
        }).ToList();
        try
        {
            await foreach (var probe in Task.WhenEach(probes))
            {
                if (probe.IsCompletedSuccessfully && await probe is { } url && await TryCopyAsync(http, url, blob))
                {
                    run.Source = url;
                    return true;
                }
            }

            return false;
        }
        finally
        {
            await done.CancelAsync();
            await ((Task)Task.WhenAll(probes)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<bool> TryCopyAsync(HttpClient http, Uri url, BlobId blob)
    {
        try
        {
            using var response = await http.GetAsync(url, HttpCompletionOption.ResponseHeadersRead, stopping);
            var content = response.EnsureSuccessStatusCode().Content;
            using var writer = blobs.Create(blob.NamespaceUid);
            await writer.AppendAsync(
                await content.ReadAsStreamAsync(stopping), content.Headers.ContentLength, stopping);
            writer.Commit(blob);
            return true;
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or OperationCanceledException
            or DistributionException { Status: 400 })
        {
            return false;
        }
    }

    // Includes this server, and those that are not ready.
    private List<Uri> Servers() => store.Latest.Find(Endpoints.Resource, "default", "kubernetes") is not { } record
        ? []
        : [.. from subset in StoredObjects.ToDocument(record).Items("subsets")
              from address in subset.Items("addresses").Concat(subset.Items("notReadyAddresses"))
              from port in subset.Items("ports")
              select new UriBuilder("https", address.Text("ip"), (int)(port.Number("port") ?? 443)).Uri];

    private static Uri UrlOf(Uri server, BlobId blob) => new(server, $"{PeerPath}{blob.NamespaceUid}/{blob.Digest}");

    // Short-lived, so that each operation uses the current certificates.
    private HttpClient NewClient(TimeSpan timeout)
    {
        var handler = HttpHandlers.Create(options.PeerTls(), ProxyPolicy.Direct);
        handler.ConnectTimeout = ResponseTimeout;
        handler.PooledConnectionIdleTimeout = RunLifetime;
        return new(handler) { Timeout = timeout };
    }

    /// <summary>Shared by consecutive downloads, so that a catch-up needs no TLS handshakes for each blob.</summary>
    private sealed record DownloadRun(HttpClient Client, long Started)
    {
        /// <summary>A URL of the server that had the last blob, or null.</summary>
        public Uri? Source { get; set; }
    }
}
