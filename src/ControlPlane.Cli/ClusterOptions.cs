using System.CommandLine;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Cli;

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

    // The reference describes it once, and the error of a timeout names it.
    private readonly DurationOption _requestTimeout =
        new("--request-timeout", "Time limit for a response's headers") { AcceptsSeconds = true, Hidden = true };

    /// <summary>Adds the options to a command.</summary>
    public static ClusterOptions AddTo(Command command, bool hasNamespace = true)
    {
        var options = new ClusterOptions();
        if (hasNamespace) command.Add(options._namespace);
        command.Add(options._kubeconfig);
        command.Add(options._context);
        command.Add(options._requestTimeout);
        return options;
    }

    /// <summary>Connects to the cluster that the command line selects.</summary>
    /// <exception cref="KubeConfigException">The kubeconfig is missing or unusable.</exception>
    public Cluster Connect(ParseResult parsed, Terminal terminal)
    {
        // Zero disables it, as in kubectl. A timer cannot run for months.
        var timeout = _requestTimeout.Find(parsed);
        if (timeout is { Ticks: 0 } or { TotalDays: > 30 }) timeout = Timeout.InfiniteTimeSpan;
        var file = KubeConfig.Load(parsed.GetValue(_kubeconfig));
        var exec = new ExecOptions(HasTerminal: !Console.IsInputRedirected);
        var cache = new ServerCache(file.ResolveForUser(parsed.GetValue(_context), exec));
        var cluster = new Cluster(cache.Apply() with { UserAgent = $"controlplane/{Product.Version}" },
            parsed.GetValue(_namespace), terminal, file.ContextOf, timeout);
        cluster.TrackServers(cache);
        return cluster;
    }
}
