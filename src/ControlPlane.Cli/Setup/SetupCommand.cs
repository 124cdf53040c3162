using System.CommandLine;
using ControlPlane.Api.Schemas;
using ControlPlane.Cli.Hosting;
using ControlPlane.Cli.Installation;
using ControlPlane.Cli.Runtime;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Cli.Setup;

/// <summary><c>controlplane setup</c>: makes this host part of a cluster, under systemd (ADR 187).</summary>
internal static class SetupCommand
{
    public static Command Create(Terminal terminal)
    {
        var join = JoinOption();
        var tokenFile = new Option<string?>(AgentFlags.TokenFile.Flag)
        {
            Description = "File with the token from `controlplane token create`, or - for standard input. "
                + "CONTROLPLANE_TOKEN can hold the token itself.",
            HelpName = "FILE",
        };
        var name = new Option<string?>(AgentFlags.Name.Flag)
        {
            Description = "Name of the node and the server (default: the hostname).",
            HelpName = "NAME",
        };
        var address = new Option<string?>(AgentFlags.Address.Flag)
        {
            Description = "Address at which other hosts reach this one (default: the one from which it reaches "
                + "--join, or else that of the default route's link). Another one moves the host.",
            HelpName = "ADDRESS",
        };
        var ignoreChecks = new Option<bool>("--ignore-checks")
        {
            Description = "Continue although a check of the host or its firewall fails, or a restart costs the quorum.",
        };
        var replaceServer = new Option<bool>("--replace-server")
        {
            Description = "Give this host a new server, if its store is empty, reverted or corrupt. Keeps the volumes. "
                + "Needs the other servers' quorum, or else --restore.",
        };
        var newHost = new Option<bool>("--new-host")
        {
            Description = "Make this copy of a host a new one, with another name and a token. Sets its data aside.",
        };
        var acceptChanges = UpgradeApproval.CreateOption();
        var finishUpgrade = new Option<bool>(UpgradeUnit.Flag) { Hidden = true };
        var timeout = new DurationOption("--timeout", "How long to wait for each step.", "2m");
        var command = new CommandWithExamples("setup", "Make this host part of a cluster: check it, and install and "
            + "start an agent, and on a server also the server and the ingress. Run it again to finish after a "
            + "failure, or with a newer binary to upgrade.",
            """
            controlplane setup                                                   # the first host
            controlplane setup --join https://10.0.0.1:6443 --token-file token   # each further one
            """)
        {
            join, tokenFile, name, address, replaceServer, newHost, ignoreChecks, acceptChanges, timeout, finishUpgrade,
        };
        var network = new NetworkOptions(command);
        var readRestore = RestoreRequest.AddTo(command);
        command.SetAction(async (parsed, stop) =>
        {
            var request = new SetupRequest(
                CheckJoin(parsed.GetValue(join)), parsed.GetValue(tokenFile), CheckName(parsed.GetValue(name)),
                parsed.GetValue(address) is { } text ? AgentFlags.Address.Parse(text).ToString() : null,
                parsed.GetValue(ignoreChecks), timeout.Get(parsed));
            request = network.Apply(request, parsed) with
            {
                Restore = readRestore(parsed),
                ReplacesServer = parsed.GetValue(replaceServer),
                IsNewHost = parsed.GetValue(newHost),
                AcceptsChanges = parsed.GetValue(acceptChanges),
            };
            RequireRootAndSystemd();
            if (parsed.GetValue(finishUpgrade)) await new UpgradeFinisher(request, terminal).RunAsync(stop);
            else await RunAsync(request, terminal, stop);
            return ExitCode.Success;
        });
        return command;
    }

    /// <summary>Returns the URLs in one form, with the default port, so that two runs can be compared.</summary>
    internal static string? CheckJoin(string? text)
    {
        if (text is null) return null;
        var urls = new List<string>();
        foreach (var url in ClientConfig.ParseServers(text, "--join"))
        {
            if (url.Scheme != Uri.UriSchemeHttps) throw new InputException($"--join {url}: use https://");
            var hasPort = !url.IsDefaultPort
                || url.OriginalString.TrimEnd('/').EndsWith(":443", StringComparison.Ordinal);
            urls.Add($"https://{url.Host}:{(hasPort ? url.Port : SetupState.ApiPort)}");
        }

        return string.Join(',', urls);
    }

    private static Option<string?> JoinOption() => new("--join")
    {
        Description = "Join the cluster of this server, in the role that the token is for (default: create one).",
        HelpName = "URL",
    };

    private static string? CheckName(string? name) =>
        name is not null && ObjectNames.Dns1123SubdomainProblem(name) is { } problem
            ? throw new InputException($"--name {name}: {problem}") : name;

    private static void RequireRootAndSystemd()
    {
        if (!Environment.IsPrivilegedProcess) throw new UserException("setting up a host needs root; use sudo");
        if (!Systemctl.IsAvailable)
        {
            throw new UserException("this host does not run systemd; start `controlplane server` and "
                + "`controlplane agent` with its own init system");
        }
    }

    // A person's run takes over from the unit, which afterward does what is still left.
    private static async Task RunAsync(SetupRequest request, Terminal terminal, CancellationToken stop)
    {
        await UpgradeUnit.StopAsync();
        try
        {
            using var exclusive = SetupLock.AcquireOrNull()
                ?? throw new UserException("another `controlplane setup` is running on this host; wait for it");
            await new HostSetup(request, terminal).RunAsync(stop);
        }
        finally
        {
            await UpgradeUnit.StartAsync();
        }
    }
}
