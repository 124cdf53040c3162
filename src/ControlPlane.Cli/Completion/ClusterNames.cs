using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Apps.Versions;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Completion;

/// <summary>Lists names in the cluster that an incomplete command line selects. A failure yields no names.</summary>
internal sealed class ClusterNames(ParseResult parsed, CancellationToken stop)
{
    // Leaves the content of Secrets and of large objects on the server.
    private const string MetadataOnly =
        "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json";

    private const string ObjectsMax = "5000";

    // The shell accepts no input meanwhile. kubectl waits as long.
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    public IEnumerable<string> Contexts()
    {
        try
        {
            return LoadKubeConfig().Contexts;
        }
        catch (KubeConfigException)
        {
            return [];
        }
    }

    /// <summary>Returns the built-in kinds even without a server.</summary>
    public async Task<IEnumerable<string>> KindsAsync()
    {
        var served = await ReadAsync(async (cluster, token) => PluralsOf(await cluster.Discovery.ServedAsync(token)));
        return served.Concat(PluralsOf(KindTable.Served.All));

        static IEnumerable<string> PluralsOf(IEnumerable<ResourceDescriptor> resources) =>
            resources.Where(resource => resource.Verbs.Contains("list")).Select(resource => resource.Plural);
    }

    public Task<List<string>> ObjectsAsync(string type) => ReadAsync(async (cluster, token) =>
    {
        var objects = await ListAsync(cluster, await cluster.ResourceAsync(type, token), null, token);
        return objects.Select(one => one.Text("metadata", "name"));
    });

    public Task<List<string>> AppsAsync() => ReadAsync(async (cluster, token) =>
    {
        var processes = await ListAsync(cluster, Deployment.Resource, AppVersion.AppLabel, token);
        return processes.Select(one => one.Text("metadata", "labels", AppVersion.AppLabel));
    });

    private static async Task<IEnumerable<JsonObject>> ListAsync(
        Cluster cluster, ResourceDescriptor resource, string? labels, CancellationToken token)
    {
        var path = resource.Path(resource.IsNamespaced ? cluster.Namespace : null)
            + QueryString.Of(("labelSelector", labels), ("limit", ObjectsMax));
        var body = await cluster.Connection.FetchAsync(
            HttpMethod.Get, path, accept: MetadataOnly, cancellationToken: token);
        return JsonNode.Parse(body).Items("items");
    }

    private async Task<List<string>> ReadAsync(Func<Cluster, CancellationToken, Task<IEnumerable<string>>> read)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(stop);
        deadline.CancelAfter(Timeout);
        try
        {
            var exec = new ExecOptions(HasTerminal: false, deadline.Token);
            var config = new ServerCache(LoadKubeConfig().ResolveForUser(ValueOf("--context"), exec)).Apply();
            var silent = new Terminal(TextWriter.Null, TextWriter.Null, TextReader.Null);
            using var cluster = new Cluster(config, ValueOf("--namespace"), silent);
            return [.. await read(cluster, deadline.Token)];
        }
        catch (Exception) when (!stop.IsCancellationRequested)
        {
            // The command reports the cause when it is run.
            return [];
        }
    }

    // The shell has not expanded the line yet.
    private KubeConfig LoadKubeConfig()
    {
        var path = ValueOf("--kubeconfig");
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        return KubeConfig.Load(path is ['~', '/', .. var rest] ? Path.Combine(home, rest) : path);
    }

    // GetValue would throw for an option that is repeated or lacks its value.
    private string? ValueOf(string flag) => parsed.CommandResult.Children.OfType<OptionResult>()
        .FirstOrDefault(result => result.Option.Name == flag) is { Tokens: [.., var last] } ? last.Value : null;
}
