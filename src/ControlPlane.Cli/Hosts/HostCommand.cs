using System.CommandLine;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Hosts;

/// <summary><c>controlplane host</c>: acts on a node together with the server of the same name (ADR 251).</summary>
internal static class HostCommand
{
    public static Command Create(Terminal terminal) =>
        new("host", "Prepare a host for a reboot, or remove one that is gone.")
        {
            PrepareReboot(terminal), Remove(terminal),
        };

    private static Argument<string> NewName() => new("HOST") { Description = "Name of its node and server" };

    private static CommandWithExamples PrepareReboot(Terminal terminal)
    {
        var name = NewName();
        var cancel = new Option<bool>("--cancel") { Description = "Return the host to service without a reboot" };
        var timeout = new DurationOption("--timeout", "How long to wait before it gives up and cancels", "30m");
        var command = new CommandWithExamples("prepare-reboot", "Wait until the cluster can spare a host, and move "
            + "the pods that can move. The host returns to service at its next boot.", """
            controlplane host prepare-reboot host-2 && ssh host-2 reboot
            controlplane host prepare-reboot host-2 --cancel
            """) { name, cancel, timeout };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            var limit = timeout.Get(parsed);
            using var cluster = options.Connect(parsed, terminal);
            var preparation = new RebootPreparation(parsed.GetValue(name)!, cluster, terminal);
            if (parsed.GetValue(cancel)) await preparation.CancelAsync(stop);
            else await preparation.RunAsync(limit, stop);
            return ExitCode.Success;
        });
        return command;
    }

    private static CommandWithExamples Remove(Terminal terminal)
    {
        var name = NewName();
        var isOff = new Option<bool>("--powered-off")
        {
            Description = "State that the host is off. One that is cut off looks the same, but runs its pods",
        };
        var uid = new Option<string?>("--uid")
        {
            Description = "Do nothing unless its Node has this UID, which a successor with its name lacks",
            HelpName = "UID",
        };
        var force = new Option<bool>("--force") { Description = "Remove it even if images are lost with it" };
        var command = new CommandWithExamples("remove", "Remove a host that is gone: its server, certificates, pods, "
            + "disposable claims and Node. Names the claims that need a restore.",
            "controlplane host remove host-3 --powered-off") { name, isOff, uid, force };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, stop) =>
        {
            var host = parsed.GetValue(name)!;
            if (!parsed.GetValue(isOff))
            {
                throw new InputException($"make sure that {host} is off, and add --powered-off. If it is only cut "
                    + "off, its pods would run twice");
            }

            using var cluster = options.Connect(parsed, terminal);
            var removal = new HostRemoval(host, cluster, terminal, stop);
            await removal.RunAsync(parsed.GetValue(uid), parsed.GetValue(force));
            return ExitCode.Success;
        });
        return command;
    }
}
