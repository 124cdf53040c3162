using System.CommandLine;
using ControlPlane.Cli.Runtime;
using ControlPlane.Server.Security;

namespace ControlPlane.Cli.Daemons;

/// <summary><c>controlplane init</c>: creates a cluster's PKI and credentials.</summary>
internal static class InitCommand
{
    private static readonly TimeSpan TokenLifetime = TimeSpan.FromDays(1);

    public static Command Create(Terminal terminal)
    {
        var data = new Option<string>("--data")
        {
            Description = "Directory in which to create the cluster's identity.",
            Required = true,
            HelpName = "DIR",
        };
        var hosts = new Option<string[]>("--hosts")
        {
            Description = "Comma-separated names and addresses of the servers; the first one "
                + "is the kubeconfig's default.",
            AllowMultipleArgumentsPerToken = true,
            HelpName = "HOST,HOST,…",
            DefaultValueFactory = _ => [],
        };
        var port = new Option<int>("--port")
        {
            Description = "Port of the API in the kubeconfig.",
            DefaultValueFactory = _ => 6443,
        };
        var command = new CommandWithExamples("init",
            "Create a cluster's identity: CA, certificates, kubeconfig and join token. Every server starts on "
                + "its own copy of the directory. It contains the CA's private key, so copy it only over a secure "
                + "channel.",
            """
            controlplane init --data seed --hosts 10.0.0.1,10.0.0.2,10.0.0.3
            cp -r seed s1      # and to the other hosts as s2, s3
            controlplane server --name s1 --data s1 …
            """) { data, hosts, port };
        command.SetAction(result =>
        {
            var names = result.GetValue(hosts)!.SelectMany(text => text.Split(
                ',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)).ToList();
            return Run(result.GetValue(data)!, names, result.GetValue(port), terminal.Out);
        });
        return command;
    }

    private static int Run(string directory, List<string> hosts, int port, TerminalWriter output)
    {
        if (PkiDirectory.ExistsIn(directory))
        {
            throw new UserException($"{directory} already contains a cluster identity; its certificates are renewed "
                + "by the servers themselves. For a new cluster, choose another directory.");
        }

        AtomicFile.CreateDirectory(directory);
        var identity = PkiDirectory.OpenOrCreate(directory, hosts, TimeProvider.System);
        var servers = hosts.DefaultIfEmpty("127.0.0.1")
            .Select(host => new Uri($"https://{(host.Contains(':') ? $"[{host}]" : host)}:{port}")).ToList();
        var kubeconfig = Path.Combine(directory, "kubeconfig");
        AdminKubeConfig.Write(kubeconfig, servers, identity);
        output.WriteLine($"Identity:   {Path.GetFullPath(directory)} (CA, server and administrator certificates)");
        output.WriteLine($"Kubeconfig: {Path.GetFullPath(kubeconfig)} for {string.Join(" ", servers)}");
        var (token, expires) = identity.Nodes.IssueJoinToken(TokenLifetime);
        var tokenFile = Path.Combine(directory, "join-token");
        AtomicFile.WriteSecret(tokenFile, token + "\n");
        output.WriteLine($"Join token: {Path.GetFullPath(tokenFile)} lets agents join until {expires:yyyy-MM-dd HH:mm} "
            + "UTC; later: controlplane token create");
        output.WriteLine("Start each server on a copy of the directory: controlplane server --help");
        return 0;
    }
}
