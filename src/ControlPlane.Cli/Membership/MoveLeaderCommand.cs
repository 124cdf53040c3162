using System.CommandLine;
using ControlPlane.ApiServer.Administration;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Membership;

/// <summary><c>controlplane move-leader</c>.</summary>
internal static class MoveLeaderCommand
{
    public static Command Create(Terminal terminal)
    {
        var target = new Argument<string?>("MEMBER")
        {
            Description = "Name or ID of the new leader (default: the most up-to-date follower)",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = new CommandWithExamples(
            "move-leader", "Transfer leadership to another server, for example before maintenance.", """
            controlplane move-leader
            controlplane move-leader s2
            """)
        {
            target,
        };
        var options = ClusterOptions.AddTo(command, hasNamespace: false);
        command.SetAction(async (parsed, cancellationToken) =>
        {
            using var cluster = options.Connect(parsed, terminal);
            var body = new MemberRequest(Target: parsed.GetValue(target));
            var leader =
                await MemberApi.ChangeAsync(cluster, terminal, HttpMethod.Post, "move-leader", body, cancellationToken);
            terminal.Out.WriteLine($"{leader.Name} is now the leader");
            return ExitCode.Success;
        });
        return command;
    }
}
