using System.CommandLine;
using System.Text.Json.Nodes;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;
using ControlPlane.Health.Surveys;
using ControlPlane.Server.Migrations;

namespace ControlPlane.Cli.Doctor;

/// <summary><c>controlplane doctor</c>: prints the problems of a host or a cluster, each with its remedy.</summary>
internal static class DoctorCommand
{
    // One cause can affect a thousand nodes.
    private const int FindingsPerCheckMax = 20;

    internal static readonly DoctorCheck[] ClusterChecks =
    [
        DoctorCheck.Quorum, DoctorCheck.Nodes, DoctorCheck.Kernel, DoctorCheck.Clock, DoctorCheck.Disks,
        DoctorCheck.Certificates, DoctorCheck.Versions, DoctorCheck.Network, DoctorCheck.Images, DoctorCheck.Backup,
        DoctorCheck.Settings, DoctorCheck.Replicas, DoctorCheck.Schedules,
    ];

    public static Command Create(Terminal terminal)
    {
        var host = new Option<bool>("--host")
        {
            Description = "Check this host instead of a cluster (default: only if there is no kubeconfig)",
        };
        var data = new Option<string?>("--data")
        {
            Description = "Data directory to check on this host (default: /var/lib as root, else the current one)",
            HelpName = "DIR",
        };
        var ports = new Option<ushort[]>("--port")
        {
            Description = "TCP port that must be free on this host; can be repeated (default: 6443 and 7000)",
            HelpName = "PORT",
        };
        var command = new CommandWithExamples("doctor",
            "Check a host before installation, or a running cluster. Exits with 1 if there is an error.", """
            sudo controlplane doctor --host     # kernel features, ports, clock and disk
            controlplane doctor                 # quorum, nodes, clocks, disks, certificates, network and backups
            """)
        {
            host, data, ports,
        };
        var json = JsonOutput.AddTo(command);
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            var directory = parsed.GetValue(data);
            var wanted = parsed.GetValue(ports) ?? [];
            if (directory is "") throw new InputException("--data is empty; specify a directory");
            using var cluster = parsed.GetValue(host) || directory is not null || wanted.Length > 0 ? null
                : Connect(options, parsed, terminal);
            if (cluster is null)
            {
                LinuxCommands.Require("doctor --host", terminal);
                var state = SetupState.Find();

                // Once the host is set up, its own server has these ports, or it has no server.
                var isNew = state is null or { Server: null, Agent: null };
                int[] defaults = isNew ? [SetupState.ApiPort, SetupState.PeerPort] : [];
                return Report("this host", HostChecks.All, [.. HostChecks.Run(
                    directory ?? (Environment.IsPrivilegedProcess ? "/var/lib" : "."),
                    wanted.Length > 0 ? wanted.Select(port => (int)port) : defaults),
                    .. HostChecks.OfAddresses(state)]);
            }

            var survey = await ProgressIndicator.ShowAsync(terminal, "checking the servers and nodes",
                SurveyReader.ReadAsync(cluster.Connection, cancellationToken));
            var ofObjects = survey.HasLeader
                ? await CheckObjectsAsync(cluster.Client, survey.Servers, cancellationToken)
                : ReplicaCheck.WithoutLeader;
            return Report($"the cluster at {cluster.Connection.CurrentServer.Authority}"
                + $" (servers: {survey.Members.Count}, nodes: {survey.Nodes.Count})",
                ClusterChecks, [.. SurveyRules.FindingsOf(survey), .. ofObjects]);

            int Report(string subject, DoctorCheck[] checks, List<Finding> findings)
            {
                if (json.IsWanted(parsed)) terminal.Out.WriteJson(ToJson(subject, checks, findings));
                else Print(terminal, subject, checks, findings);
                return findings.Exists(one => one.IsError) ? ExitCode.Failed : ExitCode.Success;
            }
        });
        return command;
    }

    private static async Task<IEnumerable<Finding>> CheckObjectsAsync(
        IResourceClient client, IReadOnlyList<Surveyed> servers, CancellationToken stop) =>
    [
        .. await ReplicaCheck.RunAsync(client, TimeProvider.System, stop),
        .. await CredentialCheck.RunAsync(client, stop),
        .. await IngressCheck.RunAsync(client, TimeProvider.System, stop),
        .. await SchedulerCheck.RunAsync(client, stop),
        .. await ObjectReads.RunAsync(token => UpgradeCheck.RunAsync(client, servers, token),
            error => [ObjectReads.NotChecked(error).ToFinding(DoctorCheck.Versions)], stop),
    ];

    private static Cluster? Connect(ClusterOptions options, ParseResult parsed, Terminal terminal)
    {
        try
        {
            var cluster = options.Connect(parsed, terminal);
            HostChecks.WarnOfLostAddress(cluster, terminal);
            return cluster;
        }
        catch (KubeConfigException missing) when (string.IsNullOrEmpty(parsed.GetValue<string?>("--kubeconfig")
            ?? parsed.GetValue<string?>("--context") ?? Environment.GetEnvironmentVariable("KUBECONFIG")))
        {
            terminal.Error.WriteLine($"Note: no cluster is checked: {missing.Message}");
            return null;
        }
    }

    private static JsonObject ToJson(string subject, DoctorCheck[] checks, List<Finding> findings) => new()
    {
        ["subject"] = subject,
        ["checks"] = new JsonArray([.. checks.Select(check => (JsonNode)check.ToString().ToLowerInvariant())]),
        ["findings"] = new JsonArray([.. findings.Select(finding => new JsonObject
        {
            ["check"] = finding.Check.ToString().ToLowerInvariant(),
            ["level"] = finding.IsError ? "error" : "warning",
            ["problem"] = finding.Problem,
            ["fix"] = finding.Remedy,
        })]),
    };

    private static void Print(Terminal terminal, string subject, DoctorCheck[] checks, List<Finding> findings)
    {
        terminal.Out.WriteLine($"Checking {subject}");
        foreach (var check in checks)
        {
            var name = check.ToString().ToLowerInvariant();
            var found = findings.Where(one => one.Check == check).OrderByDescending(one => one.IsError).ToList();
            if (found.Count == 0) terminal.Out.WriteLine($"{terminal.Colorize("ok     ", Color.Green)} {name}");
            foreach (var finding in found.Take(FindingsPerCheckMax)) finding.Print(terminal);
            if (found.Count - FindingsPerCheckMax is > 0 and var more) terminal.Out.WriteLine($"        … {more} more");
        }
    }
}
