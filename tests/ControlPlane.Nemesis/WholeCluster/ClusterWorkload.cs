using System.Collections.Concurrent;
using System.Text;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Patches;
using ControlPlane.Client.Http;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Nemesis.WholeCluster;

/// <summary>Runs the objects of <c>workloads.yaml</c>, and writes through every server.</summary>
/// <param name="directory">Where the pods leave their evidence.</param>
internal sealed class ClusterWorkload(IReadOnlyList<IResourceClient> servers, string directory)
{
    public const string Namespace = "default", Name = "work";

    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The UID of each ConfigMap whose creation was acknowledged, or null if its deletion was.</summary>
    public ConcurrentDictionary<string, string?> Acknowledged { get; } = [];

    /// <summary>The Deployment's generation after each acknowledged change.</summary>
    public List<long> Generations { get; } = [];

    /// <summary>Returns null if the outcome is unknown, or the server is unavailable.</summary>
    public static async Task<T?> TryAsync<T>(Func<CancellationToken, Task<T>> call) where T : class
    {
        using var limit = new CancellationTokenSource(CallTimeout);
        try
        {
            return await call(limit.Token);
        }
        catch (Exception error) when (error is OperationCanceledException or ServerUnreachableException or IOException
            or ApiException { Status.Code: 409 or 429 or >= 500 })
        {
            return null;
        }
    }

    public async Task CreateAsync()
    {
        var path = Path.Combine(AppContext.BaseDirectory, "WholeCluster/workloads.yaml");
        var text = (await File.ReadAllTextAsync(path)).Replace("DIRECTORY", directory);
        await CreateAsync($"{{kind: Namespace, metadata: {{name: {HostFaults.Namespace}}}}}");
        await CreateAsync(text);
    }

    /// <summary>Creates the objects of a manifest, retrying until each exists.</summary>
    public async Task CreateAsync(string yaml)
    {
        foreach (var manifest in YamlDocuments.Read(yaml, "workloads.yaml").Select(document => document.Root))
        {
            var kind = KindTable.Served.All.First(served => served.Kind.Kind == manifest.Text("kind"));
            var place = kind.IsNamespaced ? manifest.TextOrNull("metadata", "namespace") ?? Namespace : null;
            await Waiting.UntilAsync(async () => await TryAsync(async token =>
            {
                try
                {
                    return await servers[0].CreateAsync(kind, place, Encode(manifest.ToJsonString()), new(), token);
                }
                catch (ApiException rejection) when (rejection.IsAlreadyExists)
                {
                    return await servers[0].GetAsync(new(kind, place, manifest.Text("metadata", "name")), token);
                }
            }) is null ? $"a {kind.Kind.Kind} cannot be created" : null);
        }
    }

    public Task RunAsync(CancellationToken stop) =>
        Task.WhenAll(servers.Select((server, index) => WriteAsync(server, index, stop)).Append(RollOutAsync(stop)));

    public async Task<bool> TrySuspendAsync() =>
        await PatchAsync(0, CronJob.Resource, """{"suspend":true}""") is not null
        && await PatchAsync(0, Workflow.Resource, """{"suspend":true}""") is not null;

    public Task ScaleToZeroAsync() => PatchAsync(0, Deployment.Resource, """{"replicas":0}""");

    private async Task WriteAsync(IResourceClient server, int index, CancellationToken stop)
    {
        for (var number = 0; !stop.IsCancellationRequested; number++)
        {
            await Task.WhenAny(Task.Delay(200, stop));
            var body = Encode($$$"""{"metadata":{"name":"w{{{index}}}-{{{number}}}"}}""");
            var made = await TryAsync(token => server.CreateAsync(ConfigMap.Resource, Namespace, body, new(), token));
            if (made is null) continue;
            if (number % 4 > 0) Acknowledged[made.Name] = made.Uid;
            else if (await TryAsync(token => server.DeleteAsync(made.Key, new(), token)) is not null)
            {
                Acknowledged[made.Name] = null;
            }
        }
    }

    private async Task RollOutAsync(CancellationToken stop)
    {
        for (var round = 0; !stop.IsCancellationRequested; round++)
        {
            var spec = """{"template":{"metadata":{"labels":{"round":"ROUND"}}}}""".Replace("ROUND", $"{round}");
            if (await PatchAsync(round % servers.Count, Deployment.Resource, spec) is { } changed)
            {
                Generations.Add(changed.ToDocument().Number("metadata", "generation") ?? 0);
            }

            await Task.WhenAny(Task.Delay(TimeSpan.FromSeconds(7), stop));
        }
    }

    private Task<ResourceObject?> PatchAsync(int server, ResourceDescriptor kind, string spec) =>
        TryAsync(token => servers[server].PatchAsync(
            new(kind, Namespace, Name), null, PatchKind.Merge, Encode($"{{\"spec\":{spec}}}"), new(), token));

    private static byte[] Encode(string json) => Encoding.UTF8.GetBytes(json);
}
