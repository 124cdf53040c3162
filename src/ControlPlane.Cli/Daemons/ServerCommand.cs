using System.CommandLine;
using ControlPlane.Cli.Hosting;
using ControlPlane.Cli.Runtime;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Hosting;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Cli.Daemons;

/// <summary><c>controlplane server</c>: runs one server of a cluster.</summary>
internal static class ServerCommand
{
    /// <summary>Set by a parent that holds standard input open, and that the server must not outlive.</summary>
    public const string ExitWithInputVariable = "CONTROLPLANE_EXIT_WITH_INPUT";

    public static Command Create(Terminal terminal)
    {
        var command = new CommandWithExamples("server", "Run one server of a cluster (1, 3, 5 or 7 of them).",
            """
            controlplane server --name s1 --data s1                       # a single-server cluster
            controlplane server --name s1 --data s1 --listen 10.0.0.1:6443 --peer-listen 10.0.0.1:7000 \
              --initial-cluster s1=10.0.0.1:7000,s2=10.0.0.2:7000,s3=10.0.0.3:7000
            controlplane server --name s4 --data s4 --listen 10.0.0.4:6443 --peer-listen 10.0.0.4:7000 \
              --join s1=10.0.0.1:7000
            controlplane server --name s1 --data s1 --etcd-servers http://10.0.0.1:2379,http://10.0.0.2:2379
            controlplane server --config /etc/controlplane.yaml
            """);
        ServerFlags.Table.AddFlagsTo(command);
        command.SetAction((result, stop) => RunAsync(ServerFlags.Table.Read(result).Validate(), terminal, stop));
        return command;
    }

    private static async Task<int> RunAsync(Settings given, Terminal terminal, CancellationToken stop)
    {
        var log = LogSettings.Open(terminal.Error.Unescaped, "server", given);
        if (Environment.GetEnvironmentVariable(ExitWithInputVariable) == "1") ExitAtEndOf(terminal.In);
        OomScore.ProtectThisProcess();
        var settings = new ServerSettings(given) { Audit = AuditSettings.Open(given, log) };
        using var traces = TraceExport.Start("controlplane-server", log);
        await using var server = await ServerHost.StartAsync(settings, log, stop);
        // In a multi-server cluster, each server starts on a copy of `init`'s directory, whose kubeconfig lists all
        // servers.
        var kubeconfig = !given.Has(ServerFlags.Join) && given.Find(ServerFlags.InitialCluster) is null or [_]
            ? AdminKubeConfig.Refresh(Path.Combine(settings.DataDirectory, "kubeconfig"),
                settings.Advertise is { } advertised ? new($"https://{advertised}") : server.Url, server.Identity)
            : null;
        terminal.Out.WriteLine($"Ready: {server.Url} in {ServerHost.SinceProcessStart().TotalSeconds:0.0} s");
        if (kubeconfig is not null) terminal.Out.WriteLine($"export KUBECONFIG={kubeconfig}");
        LoginLine.Print(server, terminal);
        if (server.MesosUrl is { } mesos) terminal.Out.WriteLine($"Mesos: {mesos}");
        if (server.EtcdUrl is { } etcd) EtcdEndpoint.Print(etcd, settings.DataDirectory, terminal.Out);
        await server.RunUntilAsync(stop);
        log.LogInformation("stopping (Ctrl-C again to force)");
        return ExitCode.Success;
    }

    private static void ExitAtEndOf(TextReader input)
    {
        new Thread(Wait) { IsBackground = true, Name = "parent watchdog" }.Start();

        void Wait()
        {
            // The parent writes nothing.
            input.Read();
            Environment.Exit(ExitCode.Failed);
        }
    }
}
