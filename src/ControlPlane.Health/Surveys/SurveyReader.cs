using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;

namespace ControlPlane.Health.Surveys;

/// <summary>Takes a survey through the API. It needs one server, but no quorum.</summary>
internal static class SurveyReader
{
    private const int ParallelNodesMax = 16;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <exception cref="ApiException">No server responds, or the user lacks a permission.</exception>
    public static async Task<ClusterSurvey> ReadAsync(ApiConnection api, CancellationToken cancellationToken)
    {
        var listing = await GetAsync("/controlplane/v1/members?blobs=true");
        if (listing.At("members") is not JsonArray)
        {
            throw new IOException("the server listed no members; check that the client and server versions match");
        }

        var servers = await ReadServersAsync(api, cancellationToken);
        var nodes = (await GetAsync("/api/v1/nodes?resourceVersion=0")).Items("items")
            .Select(node => new SurveyedNode(node, null, null)).ToArray();

        // The node proxy and the hold need a quorum.
        var hold = new SurveyedHold(IsHeld: false, "there is no leader");
        List<SurveyedCredential>? credentials = null;
        if (servers.Any(server => server.Metrics is { HasLeader: true }))
        {
            var parallel = new ParallelOptions
            {
                MaxDegreeOfParallelism = ParallelNodesMax,
                CancellationToken = cancellationToken,
            };
            await Parallel.ForAsync(0, nodes.Length, parallel,
                async (index, stop) => nodes[index] = await ReadAgentAsync(api, nodes[index], stop));
            hold = await ReadHoldAsync(api, cancellationToken);
            credentials = await CredentialRules.ReadAsync(new HttpResourceClient(api), cancellationToken);
        }

        List<SurveyedMember> members = [.. listing.Items("members").Select(MemberOf)];
        return new(members, servers, nodes, TimeProvider.System.GetUtcNow())
        {
            UsesExternalEtcd = listing.Number("versionFloor") is null,
            LostBlobs = listing.Number("lostBlobs"),
            LostImages = listing.TextOrNull("lostImages"),
            Hold = hold,
            Credentials = credentials,
            ClientExpires = api.Config.ClientCertificate?.Invoke().NotAfter,
        };

        async Task<JsonNode?> GetAsync(string path) =>
            JsonNode.Parse(await api.FetchAsync(HttpMethod.Get, path, cancellationToken: cancellationToken));
    }

    /// <summary>Reads the metrics of the connection's server, and of those at the published addresses.</summary>
    public static async Task<List<Surveyed>> ReadServersAsync(ApiConnection api, CancellationToken cancellationToken)
    {
        // A server that has started without a quorum has not applied its log, and may know of none.
        var published = await PublishedServers.ReadAsync(api, cancellationToken).OrNullIfNotFound() ?? [];
        var servers = await Task.WhenAll(published.Prepend(api.CurrentServer).DistinctBy(url => url.Authority)
            .Select(url => ReadServerAsync(api.Config with { Servers = [url] }, cancellationToken)));
        return [.. servers.DistinctBy(server => server.Name)];
    }

    public static SurveyedMember MemberOf(JsonObject row) =>
        new(row.Text("name"), row.Text("state"), row.Text("peerAddress"))
        {
            IsLearner = row.Text("role") == "learner",
            IsDiskFull = row.Flag("diskFull") == true,
            HasLostData = row.Flag("dataLost") == true,
            DialError = row.TextOrNull("dialError"),
            MissingBlobs = row.Number("missingBlobs"),
            BlobProblem = row.TextOrNull("blobProblem"),
        };

    public static Task<SurveyedHold> ReadHoldAsync(ApiConnection api, CancellationToken cancellationToken) =>
        ObjectReads.RunAsync(
            async stop =>
                new SurveyedHold(await new HttpResourceClient(api).FindAsync(ScheduleHold.Key, stop) is not null),
            error => new SurveyedHold(IsHeld: false, error), cancellationToken);

    private static async Task<SurveyedNode> ReadAgentAsync(ApiConnection api, SurveyedNode node, CancellationToken stop)
    {
        if (!node.IsReady) return node;
        var path = $"/api/v1/nodes/{Uri.EscapeDataString(node.Name)}/proxy/metrics";
        var agent = await ScrapeAsync(api, $"node {node.Name}", path, stop);
        var hasTunnel = agent.Metrics is not null && node.Node.Text("spec", "podCIDR").Length > 0;
        var network = hasTunnel ? await ScrapeAsync(api, agent.Name, $"{path}/network", stop) : null;
        return new(node.Node, agent with { Error = agent.Error ?? network?.Error }, network?.Metrics);
    }

    private static async Task<Surveyed> ReadServerAsync(ClientConfig config, CancellationToken cancellationToken)
    {
        using var api = new ApiConnection(config);
        var server = await ScrapeAsync(api, $"server {config.Servers[0].Authority}", "/metrics", cancellationToken);
        return server.Metrics?.LabelOf("controlplane_server_info") is { } name
            ? server with { Name = $"server {name}" } : server;
    }

    private static async Task<Surveyed> ScrapeAsync(
        ApiConnection api, string name, string path, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(Timeout);
        try
        {
            var sent = TimeProvider.System.GetUtcNow();
            var page = await api.FetchAsync(HttpMethod.Get, path, cancellationToken: timeout.Token);
            return new(name, new Scrape(Encoding.UTF8.GetString(page), sent, TimeProvider.System.GetUtcNow()));
        }
        catch (Exception error) when (error is ApiException { Status.Code: not 403 } or HttpRequestException
            or IOException or ServerUnreachableException)
        {
            return new(name, null, error.Message);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new(name, null, $"no response within {Timeout.TotalSeconds} s");
        }
    }
}
