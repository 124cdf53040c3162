using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;

namespace ControlPlane.Cli.Runtime;

/// <summary>A command's connection to a cluster.</summary>
internal sealed class Cluster : IDisposable
{
    private List<Uri> _listed = [];

    /// <param name="contextOf">
    /// Returns the kubeconfig context of a server, for a hint to kubectl users. Optional.
    /// </param>
    /// <param name="requestTimeout">See <see cref="ResponseGuard"/>.</param>
    public Cluster(ClientConfig config, string? @namespace, Terminal terminal, Func<Uri, string?>? contextOf = null,
        TimeSpan? requestTimeout = null)
    {
        var hinted = config.Servers[0];
        Namespace = string.IsNullOrEmpty(@namespace) ? config.Namespace : @namespace;
        HasExplicitNamespace = !string.IsNullOrEmpty(@namespace);
        Warnings = new(terminal.Error);
        Connection = new(config)
        {
            OnWaiting = text =>
            {
                terminal.Error.WriteLine(text);
                var server = Connection!.CurrentServer;
                if (server == hinted || contextOf?.Invoke(server) is not { } context) return;
                hinted = server;
                terminal.Error.WriteLine("kubectl does not fail over; to switch it too, run: kubectl "
                    + $"config use-context {context}");
            },
            OnWarning = Warnings.Print,
            Guard = new(requestTimeout),
        };
        Client = new(Connection);
        Discovery = new(Connection);
        Logs = new(Connection);
    }

    public ApiConnection Connection { get; }

    public HttpResourceClient Client { get; }

    public ResourceDiscovery Discovery { get; }

    public PodLogs Logs { get; }

    /// <summary>Prints the server's warnings.</summary>
    public WarningPrinter Warnings { get; }

    /// <summary>The namespace in effect.</summary>
    public string Namespace { get; }

    /// <summary>Whether <c>-n</c> was given.</summary>
    public bool HasExplicitNamespace { get; }

    /// <summary>The servers for a new kubeconfig, a DNS name first. Read it after a request.</summary>
    public IReadOnlyList<Uri> ServersForKubeConfig
    {
        get
        {
            if (_listed.Count == 0) return Connection.Config.Servers;

            // An address that works and is not listed is that of the user's own load balancer.
            var current = Connection.CurrentServer;
            var servers = current.IsLoopback || _listed.Contains(current) ? _listed : _listed.Prepend(current);
            return [.. servers.OrderBy(server => server.HostNameType != UriHostNameType.Dns)];
        }
    }

    /// <summary>Asks for the current servers with the first request, and saves them.</summary>
    public void TrackServers(ServerCache cache) => Connection.OnServersListed = list =>
    {
        Connection.OnServersListed = null;
        _listed = ServerCache.Parse(list);
        if (_listed.Count > 0) cache.Save(_listed.Prepend(Connection.CurrentServer));
    };

    /// <summary>Resolves a resource name typed by the user.</summary>
    /// <exception cref="UserException">There is no such resource. The message suggests similar names.</exception>
    public async Task<ResourceDescriptor> ResourceAsync(string typed, CancellationToken cancellationToken) =>
        await Discovery.FindByUserInputAsync(typed, cancellationToken)
        ?? throw new UserException($"the server doesn't have a resource type \"{typed}\"{HintFor(typed)}");

    public void Dispose() => Connection.Dispose();

    private string HintFor(string typed) => typed is "app" or "apps"
        ? "; an app is several objects, so use `controlplane app list`"
        : Hints.DidYouMean(typed, Discovery.NamesForSuggestions());
}
