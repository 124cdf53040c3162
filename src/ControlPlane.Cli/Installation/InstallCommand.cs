using System.CommandLine;
using System.Text;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Installation;

/// <summary><c>controlplane install</c>: writes a systemd unit for a server or an agent.</summary>
internal static class InstallCommand
{
    private const string UnitDirectory = "/etc/systemd/system";

    // The agent's covers ShutdownLimits.Total, and the query whether the host shuts down.
    private const int ServerStopSeconds = 40, AgentStopSeconds = 210;

    /// <param name="server">Used to validate a server's arguments.</param>
    /// <param name="agent">Used to validate an agent's arguments.</param>
    public static Command Create(Terminal terminal, Command server, Command agent)
    {
        var print = new Option<bool>("--print") { Description = "Print the unit instead of writing it." };
        var what = new Argument<string>("what") { Description = "server or agent", HelpName = "server|agent" };
        what.AcceptOnlyFromAmong("server", "agent");
        var arguments = new Argument<string[]>("arguments")
        {
            Description = "Arguments for the server or agent, after --",
            HelpName = "ARGUMENTS",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var command = new CommandWithExamples("install", "Write a systemd unit that starts a server or an agent at "
            + $"boot and after a crash ({UnitDirectory}/controlplane-….service).",
            """
            controlplane install server -- --name s1 --data /var/lib/controlplane --listen 10.0.0.1:6443
            controlplane install agent -- --server https://10.0.0.1:6443 --token-file /etc/controlplane/join-token
            controlplane install --print agent
            """) { print, what, arguments };
        command.SetAction(parsed =>
        {
            var name = parsed.GetValue(what)!;
            var given = parsed.GetValue(arguments)!;
            var checkedLine = ArgumentNormalizer.Parse(name == "server" ? server : agent, given);
            if (checkedLine.Errors.Count > 0)
            {
                throw new InputException(
                    $"controlplane {name} {string.Join(' ', given)}: {checkedLine.Errors[0].Message}");
            }

            var unit = Unit(name, Environment.ProcessPath!, Directory.GetCurrentDirectory(), given);
            if (parsed.GetValue(print))
            {
                terminal.Out.Unescaped.Write(unit);
                return ExitCode.Success;
            }

            var path = UnitPathOf(name);
            try
            {
                File.WriteAllText(path, unit);
            }
            catch (Exception rejected) when (rejected is IOException or UnauthorizedAccessException)
            {
                throw new UserException($"cannot write {path}: {rejected.Message} Run this as root on a host "
                    + "with systemd, or use --print.");
            }

            terminal.Out.WriteLine($"Wrote {path}. To start it now and at boot: systemctl daemon-reload "
                + $"&& systemctl enable --now controlplane-{name}");
            return ExitCode.Success;
        });
        return command;
    }

    public static string UnitPathOf(string what) => Path.Combine(UnitDirectory, $"controlplane-{what}.service");

    public static string EnvironmentPathOf(string what) => $"/etc/default/controlplane-{what}";

    /// <summary>Returns the text of the unit file. Pure.</summary>
    /// <param name="directory">
    /// The working directory, so that relative paths in the arguments keep their meaning.
    /// </param>
    internal static string Unit(string what, string executable, string directory, IReadOnlyList<string> arguments)
    {
        var line = string.Join(' ', new[] { executable, what }.Concat(arguments).Select(Quoted));
        // Pods are children of shim processes and must keep running while the agent restarts.
        var killMode = what == "agent" ? "KillMode=process\nDelegate=yes\n" : "";

        // Units stop in reverse order, so these still run while the agent stops its pods for a shutdown (ADR 190).
        // A server takes a missed backup at once, so it too waits for remote mounts.
        var after = what == "agent"
            ? "nss-lookup.target remote-fs.target containerd.service controlplane-server.service" : "remote-fs.target";
        var stopSeconds = what == "agent" ? AgentStopSeconds : ServerStopSeconds;

        // In the root slice, the unit's CPU weight and memory protection count against the cgroup of the pods.
        return $"""
            [Unit]
            Description=ControlPlane {what}
            Documentation=man:systemd.service(5)
            After=network-online.target {after}
            Wants=network-online.target
            StartLimitIntervalSec=0

            [Service]
            Type=exec
            EnvironmentFile=-{EnvironmentPathOf(what)}
            ExecStart={line}
            WorkingDirectory={directory.Replace("%", "%%", StringComparison.Ordinal)}
            Restart=always
            RestartSec=1
            TimeoutStopSec={stopSeconds}
            LimitNOFILE=1048576
            Slice=-.slice
            CPUWeight=200
            MemoryLow=256M
            OOMScoreAdjust={OomScore.OfDaemons}
            {killMode}
            [Install]
            WantedBy=multi-user.target

            """.ReplaceLineEndings("\n");
    }

    // systemd.syntax(7): backslash escapes in double quotes; % and $ are doubled.
    internal static string Quoted(string argument)
    {
        var escaped = new StringBuilder();
        foreach (var character in argument)
        {
            escaped.Append(character switch
            {
                '\\' => @"\\",
                '"' => "\\\"",
                '%' => "%%",
                '$' => "$$",
                '\n' => "\\n",
                _ => character.ToString(),
            });
        }

        var isPlain = argument.All(letter => char.IsAsciiLetterOrDigit(letter) || "-_./:=,%".Contains(letter));
        return argument.Length > 0 && isPlain ? escaped.ToString() : $"\"{escaped}\"";
    }
}
