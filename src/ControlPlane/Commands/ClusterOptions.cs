using System.CommandLine;
using ControlPlane.Api.Resources;
using ControlPlane.Cli;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Platform;
using ControlPlane.Tooling.Messages;

namespace ControlPlane.Commands;

/// <summary>The options that select the cluster and namespace, shared by all client commands.</summary>
internal sealed class ClusterOptions
{
    private readonly Option<string?> _kubeconfig = new("--kubeconfig")
    {
        Description = "Path to the kubeconfig file (default: $KUBECONFIG, then .controlplane/kubeconfig "
            + "in this directory or a parent, then ~/.kube/config)",
        HelpName = "FILE",
    };
    private readonly Option<string?> _context = new("--context")
    {
        Description = "Kubeconfig context to use",
        HelpName = "NAME",
    };
    private readonly Option<string?> _namespace = new("--namespace", "-n")
    {
        Description = "Namespace (default: the context's namespace, or \"default\")",
        HelpName = "NS",
    };

    /// <summary>Adds the options to a command.</summary>
    public static ClusterOptions AddTo(Command command, bool hasNamespace = true)
    {
        var options = new ClusterOptions();
        if (hasNamespace) command.Add(options._namespace);
        command.Add(options._kubeconfig);
        command.Add(options._context);
        return options;
    }

    /// <summary>Connects to the cluster that the command line selects.</summary>
    /// <exception cref="KubeConfigException">The kubeconfig is missing or unusable.</exception>
    public Cluster Connect(ParseResult parsed, Terminal terminal)
    {
        var file = KubeConfig.Load(parsed.GetValue(_kubeconfig));
        var config = file.Resolve(parsed.GetValue(_context));
        return new(config with { UserAgent = $"controlplane/{Product.Version}" },
            parsed.GetValue(_namespace), terminal, file.ContextOf);
    }
}

/// <summary>A command's connection to a cluster.</summary>
internal sealed class Cluster : IDisposable
{
    /// <param name="contextOf">
    /// Returns the kubeconfig context of a server, for a hint to kubectl users. Optional.
    /// </param>
    public Cluster(ClientConfig config, string? @namespace, Terminal terminal, Func<Uri, string?>? contextOf = null)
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

    /// <summary>Resolves a resource name typed by the user.</summary>
    /// <exception cref="CommandException">There is no such resource. The message suggests similar names.</exception>
    public async Task<ResourceDescriptor> ResourceAsync(string typed, CancellationToken cancellationToken) =>
        await Discovery.FindByUserInputAsync(typed, cancellationToken)
        ?? throw new CommandException("the server doesn't have a resource "
            + $"type \"{typed}\"{Hints.DidYouMean(typed, Discovery.NamesForSuggestions())}");

    public void Dispose() => Connection.Dispose();
}
